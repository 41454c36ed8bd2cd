package machine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
)

// addMaster makes the machine a voting master, and returns an administrator's client.
func (j *joining) addMaster() (*client.Client, error) {
	if j.held[object.RoleMaster] == nil {
		// An interrupted run may have left a certificate with which the master can still become a member.
		interrupted := j.files(object.RoleMaster).Joined() && j.master().IsJoining()
		if _, err := j.exchange(j.token, object.RoleMaster); err != nil && !interrupted {
			return nil, err
		}
	}
	if err := j.prepareService(object.RoleMaster); err != nil {
		return nil, err
	}
	run := j.service(object.RoleMaster)
	if err := run.start(j.s.Ctx); err != nil {
		return nil, err
	}
	cl, err := j.administrator(j.s)
	if err != nil {
		return nil, err
	}
	var masters []object.Master
	err = poll(j.s.Ctx, func(ctx context.Context) (_ bool, err error) {
		masters, err = cl.Masters(ctx)
		return slices.ContainsFunc(masters, isVoter(j.Name)), err
	})
	if err != nil {
		cl.Close()
		return nil, run.failed("the master is not a member yet", err)
	}
	if err := j.loginCaller(j.s, cl, daemon.OnHost(j.Advertise, j.Listen)); err != nil {
		j.s.PrintError(err)
	}
	fmt.Fprintf(j.s.Stdout, "%s is one of %s.\n", j.Name, cli.Plural(len(masters), "master"))
	if len(masters) == 2 {
		fmt.Fprintln(j.s.Stdout, "Two masters do not survive the loss of one: add a third with the same command.")
	}
	return cl, nil
}

// addNode makes the machine a ready node. admin is nil unless the machine joins as a master, too.
func (j *joining) addNode(admin *client.Client) error {
	if j.held[object.RoleNode] == nil {
		token, err := j.nodeToken(admin)
		if err != nil {
			return err
		}
		if _, err := j.exchange(token, object.RoleNode); err != nil {
			return err
		}
	}
	if err := j.prepareService(object.RoleNode); err != nil {
		return err
	}
	cl, err := j.connectAs(j.held[object.RoleNode])
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := j.redirectNode(cl); err != nil {
		return err
	}
	if err := j.startNode(j.s, cl); err != nil {
		return err
	}
	if j.wantsIngress() {
		if err := j.labelIngress(cl, admin); err != nil {
			return err
		}
	}
	if j.changed {
		printExpectedVolumes(j.s.Ctx, j.s.Stdout, cl, j.Name)
	}
	return testNetwork(j.s, cl, j.Name)
}

func (j *joining) getNode(cl *client.Client) (*object.Node, error) {
	return client.Get[*object.Node](j.s.Ctx, cl, object.Ref{Kind: object.KindNode, Name: j.Name})
}

// nodeToken returns the token for the node. A master issues it itself, which gives it no new power, because it has
// the key of the CA.
func (j *joining) nodeToken(admin *client.Client) (pki.Token, error) {
	if admin == nil {
		return j.token, nil
	}
	r := object.TokenRequest{Role: object.RoleNode, Uses: 1, Comment: "berth cluster join"}
	if j.wantsIngress() {
		r.Labels = map[string]string{object.LabelIngress: "true"}
	}
	// A token with a name replaces the running node of that name, which must not be another machine.
	if n, err := j.getNode(admin); err == nil && n.Status.Address == daemon.OnHost(j.Advertise, n.Status.Address) {
		r.Name = j.Name
	}
	issued, err := admin.CreateToken(j.s.Ctx, r)
	if err != nil {
		return pki.Token{}, err
	}
	return pki.ParseToken(issued.Token)
}

// redirectNode gives the addresses of this run to a node that does not reach the masters at its own.
func (j *joining) redirectNode(cl *client.Client) error {
	run := j.service(object.RoleNode)
	n, err := j.getNode(cl)
	needsAddresses := err == nil && n.Status.Condition != object.NodeReady && !slices.Contains(run.flags(), j.joinFlag())
	if !needsAddresses {
		return nil // startNode reports errors
	}
	if err := run.setFlags(append(slices.DeleteFunc(run.flags(), hasFlag("--join")), j.joinFlag())); err != nil {
		return err
	}
	return run.restart(j.s.Ctx)
}

// labelIngress makes sure that the node has the label of ingress nodes.
func (j *joining) labelIngress(own, admin *client.Client) error {
	n, err := j.getNode(own)
	if err != nil || n.Labels[object.LabelIngress] == "true" {
		return err
	}
	if admin == nil {
		return &object.Error{Code: object.CodeForbidden, Message: "node " + j.Name + " has joined, but its token did not make it an ingress node",
			Hint: "Give it the label " + object.LabelIngress + "=true in a node block. For further nodes, create the token with that --label."}
	}
	j.changed = true
	_, err = client.Update(j.s.Ctx, admin, n.Ref(), func(n *object.Node) error {
		labels := map[string]string{}
		maps.Copy(labels, n.Labels)
		labels[object.LabelIngress] = "true"
		n.Labels = labels
		return nil
	})
	return err
}

func (j *joining) joinFlag() string { return "--join=" + strings.Join(j.masters, ",") }

func (j *joining) configureService(role object.Role) error {
	extra := j.extraOf(role)
	flags := slices.DeleteFunc(j.withServiceFlags(role, j.joinFlag()), func(flag string) bool { return slices.Contains(extra, flag) })
	return j.service(role).configure(j.author(), append(flags, extra...))
}

// prepareService completes the flags of a role that has its certificate, and checks that its service can start.
func (j *joining) prepareService(role object.Role) error {
	id, err := j.files(role).Identity()
	if err != nil {
		return err
	}
	j.Name = id.Name()
	if j.service(role).configured() {
		err = j.readvertise(j.s, j.given.Advertise, role)
	} else {
		err = j.configureService(role)
	}
	if err != nil {
		return err
	}
	needs := j.needs(j.s.Ctx, role)
	if needs.Containers {
		needs.Ranges = j.clusterRanges(id)
	}
	return requireMachine(j.s, preflight.Run(j.s.Ctx, needs), "be a "+string(role), "The machine has joined, but cannot start yet. Fix this, then run the same command again.")
}

// clusterRanges returns the ranges that a new node must not use. After an error it returns none, because the agent
// checks them again.
func (j *joining) clusterRanges(node *pki.Identity) []preflight.Range {
	cl, err := j.connectAs(node)
	if err != nil {
		return nil
	}
	defer cl.Close()
	n, err := client.Get[*object.Network](j.s.Ctx, cl, object.Ref{Kind: object.KindNetwork, Name: object.NetworkName})
	if err != nil || n.Spec.CNI != "" || j.node().HasNetwork() {
		return nil
	}
	return rangesOf("", n.Spec.Pods, "", n.Spec.Services)
}
