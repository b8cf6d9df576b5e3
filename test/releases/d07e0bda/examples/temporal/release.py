import asyncio
import os

from temporalio import workflow
from temporalio.client import Client
from temporalio.worker import Worker


@workflow.defn
class Release:
    @workflow.run
    async def run(self, cluster: str, to: str) -> str:
        summary = await workflow.execute_child_workflow(
            "rollingUpgrade", {"cluster": cluster, "to": to}, task_queue="rollgate"
        )
        return f"{summary['cluster']} to {summary['target']}: {summary['outcome']}"


async def main() -> None:
    client = await Client.connect(os.environ["TEMPORAL_ADDRESS"])
    await Worker(client, task_queue="releases", workflows=[Release]).run()


if __name__ == "__main__":
    asyncio.run(main())
