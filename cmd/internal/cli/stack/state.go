package stack

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
)

// StateCmd is `berth state`.
type StateCmd struct {
	List StateListCmd `cmd:"" help:"List the objects that the stack owns."`
	Show StateShowCmd `cmd:"" help:"Show an object of the stack as a configuration block."`
	Mv   StateMvCmd   `cmd:"" help:"Rename an object without restarting its pods, as a moved block does."`
	Rm   StateRmCmd   `cmd:"" help:"Remove objects from the stack without deleting them, as a removed block with destroy = false does."`
}

// StackFlag chooses the stack.
type StackFlag struct {
	Stack string `complete:"stack" placeholder:"NAME" help:"Name of the stack. Default: the stack of the configuration."`
}

// owned has the objects that a stack owns.
type owned struct {
	stack   string
	client  *client.Client
	objects []object.Object
	// inModules has the addresses that the configuration gives to objects in modules.
	inModules map[object.Ref]string
}

func ownedObjects(s *cli.Session, f StackFlag) (owned, error) {
	name, err := stackName(s, f.Stack)
	if err != nil {
		return owned{}, err
	}
	cl, err := s.Connect()
	if err != nil {
		return owned{}, err
	}
	v, err := stackState(s.Ctx, cl, name)
	if err != nil {
		return owned{}, err
	}
	return owned{stack: name, client: cl, inModules: moduleAddresses(s, name), objects: slices.Collect(v.Declared(state.OfStack(name)))}, nil
}

// findOwned returns the object at an address: deployment.web, deployment.web["eu"],
// module.site.deployment.web or deployment/namespace/web.
func findOwned(s *cli.Session, x owned, address string) (object.Object, error) {
	plain := object.RefAt(address)
	var found []object.Object
	var known []string
	for _, o := range x.objects {
		r, m := o.Ref(), o.Head()
		if at, ok := x.inModules[r]; ok && at == address && m.Address == "" {
			return o, nil // other modules may have an object of this name in another namespace
		}
		if m.Address == address || r.String() == address || m.Address == "" && r.Kind == plain.Kind && r.Name == plain.Name {
			found = append(found, o)
		}
		known = append(known, x.address(o))
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		e := &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("the stack %s owns no %s", x.stack, address),
			Hint: strings.TrimSpace(object.DidYouMean(address, known) + " See: berth state list --stack " + x.stack)}
		if lookup.IsLimited(s, x.client) {
			e.Message += " that you may see"
		}
		return nil, e
	}
	return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%s is %d objects of the stack %s", address, len(found), x.stack),
		Hint: "Use the full name of one: " + found[0].Ref().String()}
}

// commitOwnership commits a plan that changes only which objects a stack owns, and waits for its
// end.
func commitOwnership(s *cli.Session, cl *client.Client, d plan.Desired) error {
	p, err := makePlan(s, cl, &plan.Request{Options: plan.Options{PinImages: plan.PinOff}, Ownership: &d})
	if err != nil {
		return err
	}
	// The callers print their own sentence, so the procedure shows no progress, as for JSON.
	r := applyPlan(s, &applyJob{client: cl, request: object.ApplyRequest{Plan: *p, AllowUnplaced: true, AllowFailure: true}}, ApplyFlags{JSONFlag: cli.JSONFlag{JSON: true}})
	if r.exit() != nil {
		return reportResult(s, r, ApplyFlags{})
	}
	return nil
}

// StateListCmd is `berth state list`.
type StateListCmd struct {
	StackFlag
	cli.JSONFlag
	Prefix []string `arg:"" optional:"" name:"address" help:"List only addresses with one of these prefixes, such as deployment or module.db."`
}

// Run prints the addresses, one a line.
func (c *StateListCmd) Run(s *cli.Session) error {
	x, err := ownedObjects(s, c.StackFlag)
	if err != nil {
		return err
	}
	refs := []string{}
	for _, o := range x.objects {
		address := x.address(o)
		selects := func(p string) bool {
			return strings.HasPrefix(address, p) || strings.HasPrefix(o.Head().DeclaredAt(), p)
		}
		if len(c.Prefix) == 0 || slices.ContainsFunc(c.Prefix, selects) {
			refs = append(refs, address)
		}
	}
	if c.JSON {
		return s.JSON(refs)
	}
	for _, r := range refs {
		fmt.Fprintln(s.Stdout, r)
	}
	return nil
}

// StateShowCmd is `berth state show`.
type StateShowCmd struct {
	StackFlag
	cli.JSONFlag
	Address string `arg:"" help:"Address of the object, such as deployment.web."`
}

// Run prints one object.
func (c *StateShowCmd) Run(s *cli.Session) error {
	x, err := ownedObjects(s, c.StackFlag)
	if err != nil {
		return err
	}
	o, err := findOwned(s, x, c.Address)
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(object.Any{Object: o})
	}
	return view.Show(s.Stdout, []object.Object{o}, s.Style(s.Stdout))
}

// StateMvCmd is `berth state mv`.
type StateMvCmd struct {
	StackFlag
	From string `arg:"" help:"Current address of the object, such as deployment.web."`
	To   string `arg:"" help:"New address of the object, such as deployment.front."`
}

// Run renames an object.
func (c *StateMvCmd) Run(s *cli.Session) error {
	x, err := ownedObjects(s, c.StackFlag)
	if err != nil {
		return err
	}
	o, err := findOwned(s, x, c.From)
	if err != nil {
		return err
	}
	from, to := o.Ref(), object.RefAt(c.To)
	to.Namespace = from.Namespace
	switch {
	case to.Kind == "":
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q is not an address", c.To), Hint: "Write deployment.front, or deployment.front[\"eu\"]."}
	case to.Kind != from.Kind:
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%s cannot become %s: the kind of an object cannot change", c.From, c.To), Hint: "Use " + string(from.Kind) + "." + to.Name + "."}
	case o.Head().Address != "" && o.Head().Address != c.To: // its name does not depend on the address
		move := plan.Move{From: from, To: from, Address: c.To}
		if err := commitOwnership(s, x.client, plan.Desired{Stack: x.stack, Origin: planOrigin(s, c.Stack), Cause: "mv", Moves: []plan.Move{move}}); err != nil {
			return err
		}
		fmt.Fprintf(s.Stdout, "Moved %s to %s. Its name is still %s. Move its block in the configuration, too, before the next plan.\n", o.Head().Address, c.To, from.Name)
		return nil
	case to == from || o.Head().Address != "":
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%s already has this name", c.To), Hint: "An object's name does not contain its module."}
	}
	if why := object.FixedName(to.Kind); why != "" && to.Kind != object.KindVolume { // the planner explains volumes
		return &object.Error{Code: object.CodeInvalid, Ref: from, Message: fmt.Sprintf("a %s cannot be renamed: %s", to.Kind, why), Hint: fmt.Sprintf("Keep its name in the configuration: name = %q.", from.Name)}
	}
	if to.Kind == object.KindSecret {
		return &object.Error{Code: object.CodeInvalid, Ref: from, Message: "a secret is encrypted with its name", Hint: "Rename it in the configuration, with moved { from = " + from.Address() + "  to = " + to.Address() + " }, which has the values."}
	}
	if taken, err := x.client.Get(s.Ctx, to); err == nil {
		return &object.Error{Code: object.CodeExists, Ref: to, Message: "already exists" + ofStack(taken), Hint: "Choose another name."}
	} else if !object.IsCode(err, object.CodeNotFound) {
		return err
	}
	if err := commitOwnership(s, x.client, plan.Desired{Stack: x.stack, Origin: planOrigin(s, c.Stack), Cause: "mv", Moves: []plan.Move{{From: from, To: to}}}); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Moved %s to %s. Rename it in the configuration, too, before the next plan.\n", from.Address(), to.Address())
	return nil
}

func ofStack(o object.Object) string {
	if s := o.Head().Stack; s != "" {
		return " and belongs to the stack " + s
	}
	return ""
}

// StateRmCmd is `berth state rm`.
type StateRmCmd struct {
	StackFlag
	Address []string `arg:"" help:"Addresses of objects or modules, such as deployment.web or module.db."`
}

// Run removes objects from the stack without changing them.
func (c *StateRmCmd) Run(s *cli.Session) error {
	x, err := ownedObjects(s, c.StackFlag)
	if err != nil {
		return err
	}
	d := plan.Desired{Stack: x.stack, Origin: planOrigin(s, c.Stack), Cause: "rm"}
	var released []string
	for _, address := range c.Address {
		objects, err := findAll(s, x, address)
		if err != nil {
			return err
		}
		for _, o := range objects {
			if !slices.ContainsFunc(d.Removals, func(r plan.Removal) bool { return r.Ref == o.Ref() }) {
				d.Removals = append(d.Removals, plan.Removal{Ref: o.Ref()})
				released = append(released, x.address(o))
			}
		}
	}
	if err := commitOwnership(s, x.client, d); err != nil {
		return err
	}
	for _, o := range released {
		fmt.Fprintf(s.Stdout, "Removed %s from the stack; it still exists. Remove it from the configuration, too, or the next apply adds it again.\n", o)
	}
	return nil
}

// ImportCmd is `berth import`.
type ImportCmd struct {
	config.VariableFlags
	Address string `arg:"" help:"Address of the object's block in the configuration, such as deployment.web."`
	ID      string `arg:"" optional:"" help:"Existing object, as KIND/NAMESPACE/NAME. It must match the address."`
}

// Run adds an existing object to the stack without changing it. The next plan shows how it differs
// from the configuration.
func (c *ImportCmd) Run(s *cli.Session) error {
	cfg, err := config.Load(s, c.VariableFlags)
	if err != nil {
		return err
	}
	all := cfg.Objects
	known := make([]string, len(all))
	at := -1
	for i := range all {
		if known[i] = all[i].Address; known[i] == c.Address {
			at = i
		}
	}
	if at < 0 {
		return &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("the configuration declares no %s", c.Address),
			Hint: strings.TrimSpace(object.DidYouMean(c.Address, known) + " Write its block first, then import.")}
	}
	ref := all[at].Object.Ref()
	if c.ID != "" && c.ID != ref.String() && c.ID != ref.Name && c.ID != ref.Namespace+"/"+ref.Name {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%s is the object %s, not %s", c.Address, ref, c.ID), Hint: fmt.Sprintf("An object keeps its name when it is imported: write name = %q into the block.", c.ID[strings.LastIndexByte(c.ID, '/')+1:])}
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	o, err := cl.Get(s.Ctx, ref)
	if err != nil {
		return lookup.WithNames(s, cl, ref, err)
	}
	if o.Head().Stack == cfg.Stack {
		fmt.Fprintf(s.Stdout, "%s already belongs to the stack %s.\n", c.Address, cfg.Stack)
		return nil
	}
	d := plan.Desired{Stack: cfg.Stack, Cluster: cfg.Cluster, Origin: planOrigin(s, ""), Cause: "import", Imports: []plan.Import{{Ref: ref, Address: c.Address, Range: all[at].Range}}}
	if err := commitOwnership(s, cl, d); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Imported %s: %s belongs to the stack %s now. To see how it differs from the configuration: berth plan\n", c.Address, ref, cfg.Stack)
	return nil
}
