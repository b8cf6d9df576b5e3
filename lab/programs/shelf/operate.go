// This file implements the administrative HTTP handlers.

package main

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

// level sets the cluster's feature level and returns the index at which it took effect, even if it was
// already set.
func (n *node) level(_ http.ResponseWriter, r *http.Request) (any, error) {
	to, err := strconv.Atoi(r.PathValue("to"))
	if err != nil || etags[to] == nil {
		return nil, rejection{409, "cannot set " + unknownLevel(to).Error()}
	}
	done, err := n.propose(command{Op: opLevel, To: to})
	return fmt.Sprintln(done.Index), err
}

// member handles membership changes and leadership transfers, all of which are idempotent. It finishes by
// committing a no-op entry, because the configuration that Raft reports may be uncommitted.
func (n *node) member(_ http.ResponseWriter, r *http.Request) (any, error) {
	verb, id, peer := r.PathValue("verb"), r.PathValue("id"), r.FormValue("peer")
	var member raft.Server
	for _, server := range n.raft.GetConfiguration().Configuration().Servers {
		if string(server.ID) == id {
			member = server
		}
	}
	known := member.ID != ""
	votes := known && member.Suffrage == raft.Voter
	var change raft.Future
	switch {
	case !slices.Contains([]string{"transfer", "add", "promote", "remove"}, verb), verb == "add" && peer == "":
		return nil, rejection{400, "not a change of the members"}
	case verb == "transfer" && n.lacks("leadership-transfer"), verb == "promote" && n.lacks("learners"):
		return nil, rejection{409, verb + " is not supported"}
	case verb == "add" && n.lacks("learners") && !known:
		change = n.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(peer), 0, 0)
	case verb == "transfer" && !votes, verb == "promote" && !known:
		return nil, rejection{409, fmt.Sprintf("cannot %s %s: it is not a voter, or not a member at all", verb, id)}
	case verb == "transfer" && id != n.id:
		err := n.raft.LeadershipTransferToServer(member.ID, member.Address).Error()
		if err != nil && !neverProposed(err) {
			return nil, rejection{409, fmt.Sprintf("could not hand over to %s: %v", id, err)}
		}
		return nil, raft.ErrNotLeader // the client must verify the transfer with the new leader
	case verb == "remove" && id == n.id:
		n.handOver() // the next leader removes this node, so that the cluster keeps a leader
		return nil, raft.ErrNotLeader
	case verb == "add" && string(member.Address) != peer:
		change = n.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(peer), 0, 0)
	case verb == "promote" && !votes:
		change = n.raft.AddVoter(member.ID, member.Address, 0, 0)
	case verb == "remove" && known:
		change = n.raft.RemoveServer(member.ID, 0, 0)
	}
	if change != nil {
		if err := change.Error(); err != nil {
			return nil, err
		}
	}
	return "", n.confirm()
}

// wire returns the identity, protocol versions and feature levels that this node presents to its peers.
func (n *node) wire(http.ResponseWriter, *http.Request) (any, error) {
	cluster, stats := n.now().Cluster, n.raft.Stats()
	if cluster == "" {
		return nil, rejection{409, "this node does not know its cluster yet"}
	}
	return fmt.Sprintf("%s of %s at %s, raft protocol %s, snapshots %s, levels %v\n",
		n.id, cluster, n.peer, stats["protocol_version"], stats["snapshot_version_max"], levels()), nil
}

// status returns this node's local view of the cluster, which may be out of date.
func (n *node) status(_ http.ResponseWriter, r *http.Request) (any, error) {
	members, voters, role := []string{}, []string{}, "learner"
	for _, server := range n.raft.GetConfiguration().Configuration().Servers {
		members = append(members, string(server.ID))
		if server.Suffrage == raft.Voter {
			voters = append(voters, string(server.ID))
			if string(server.ID) == n.id {
				role = strings.ToLower(n.raft.State().String())
			}
		}
	}
	_, leader := n.raft.LeaderWithID()
	now := n.now()
	facts := []struct {
		name  string
		value any
	}{
		{"id", n.id},
		{"pid", os.Getpid()},
		{"cluster", cmp.Or(now.Cluster, n.storedCluster)},
		{"version", release},
		{"levels", levels()}, // supported by this release
		{"level", now.Level}, // currently active
		{"level_index", now.LevelIndex},
		{"role", role},
		{"leader", string(leader)},
		{"term", n.raft.CurrentTerm()},
		{"last_index", n.raft.LastIndex()},
		{"commit_index", max(n.raft.CommitIndex(), now.Index)}, // Raft resets its commit index on restart
		{"applied_index", now.Index},
		{"snapshot_index", n.snapshotIndex()},
		{"members", members},
		{"voters", voters},
	}
	object, text := map[string]any{}, ""
	for _, fact := range facts {
		object[fact.name] = fact.value
		text += fact.name + "=" + strings.ReplaceAll(strings.Trim(fmt.Sprint(fact.value), "[]"), " ", ",") + "\n"
	}
	if r.URL.Query().Has("json") {
		return object, nil
	}
	return text, nil
}
