package main

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

// level changes the level on all nodes at one entry, and answers with the index of that entry, also if it came
// earlier.
func (n *node) level(_ http.ResponseWriter, r *http.Request) (any, error) {
	to, err := strconv.Atoi(r.PathValue("to"))
	if err != nil || etags[to] == nil {
		return nil, refusal{409, "cannot set " + unknownLevel(to).Error()}
	}
	done, err := n.propose(command{Op: opLevel, To: to})
	return fmt.Sprintln(done.Index), err
}

// member changes the part that a node has in the cluster. What holds already is not done again, so an operator may
// repeat every verb. Each ends with an entry of its own, because the members that raft shows may not be committed yet.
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
		return nil, refusal{400, "not a change of the members"}
	case verb == "transfer" && !votes, verb == "promote" && !known:
		return nil, refusal{409, fmt.Sprintf("cannot %s %s: it is not a voter, or not a member at all", verb, id)}
	case verb == "transfer" && id != n.id:
		err := n.raft.LeadershipTransferToServer(member.ID, member.Address).Error()
		if err != nil && !neverProposed(err) {
			return nil, refusal{409, fmt.Sprintf("could not hand over to %s: %v", id, err)}
		}
		return nil, raft.ErrNotLeader // this node cannot know who leads now: the client must ask there
	case verb == "remove" && id == n.id:
		n.handOver() // the next leader removes this one, so that there always is one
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

// wire is what the other nodes know this one by, and the forms in which it talks to them.
func (n *node) wire(http.ResponseWriter, *http.Request) (any, error) {
	cluster, stats := n.now().Cluster, n.raft.Stats()
	if cluster == "" {
		return nil, refusal{409, "this node does not know its cluster yet"}
	}
	return fmt.Sprintf("%s of %s at %s, raft protocol %s, snapshots %s, levels %v\n",
		n.id, cluster, n.peer, stats["protocol_version"], stats["snapshot_version_max"], levels()), nil
}

// status is what this node knows of itself and of the cluster, which may be out of date.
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
		{"cluster", now.Cluster},
		{"version", release},
		{"levels", levels()}, // that this release knows
		{"level", now.Level}, // that holds
		{"level_index", now.LevelIndex},
		{"role", role},
		{"leader", string(leader)},
		{"term", n.raft.CurrentTerm()},
		{"last_index", n.raft.LastIndex()},
		{"commit_index", max(n.raft.CommitIndex(), now.Index)}, // raft forgets its own in a restart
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
