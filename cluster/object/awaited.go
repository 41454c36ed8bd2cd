package object

import "strings"

// GiveUpNode returns the command by which a person says that a node is off for good; data says
// that volumes lie on its disk. The command restores them, and is refused if one has no source.
func GiveUpNode(node string, data bool) string {
	if data {
		return "berth node remove " + node + " --off --restore-data"
	}
	return "berth node remove " + node + " --off"
}

// GiveUpData is like GiveUpNode, but its command also discards the volumes that cannot be restored.
func GiveUpData(node string) string {
	return GiveUpNode(node, false) + " --destroy-data --restore-data"
}

// AwaitedNode returns why pods wait for a node that does not answer, and what a person can do;
// data says that volumes of theirs lie on its disk.
func AwaitedNode(pods []string, node string, data bool) string {
	verb, begin := " waits for ", " then starts on another node"
	if len(pods) > 1 {
		verb, begin = " wait for ", " then start on other nodes"
	}
	who := strings.Join(pods, ", ")
	text := who + verb + node + ", which does not answer at the moment. If " + node + " was shut down, start it again, and its pods return with their data. " +
		"If it is running, see berth describe node/" + node + ". Only if " + node + " is permanently off: " + GiveUpNode(node, data) + "; " + who + begin
	if data {
		text += " from a backup. If there is none, add --destroy-data to start with an empty volume"
	}
	return text
}

// RejoinNode returns the remedy for a node whose certificate the masters no longer accept.
func RejoinNode(node string) string {
	return "join it again with a new token (berth token create --role node --name " + node + "): pass the token to berth cluster join, " +
		"or as --join-token if you start the agent yourself; in a development cluster, run berth dev up"
}
