package root

import (
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/object"
)

// foreignCommands has hints for commands of other tools: the name in Berth, or what to do instead.
// For a subcommand the key begins with its group.
var foreignCommands = map[string]string{
	"agent":          "Use: berth node run; to set up a machine: berth cluster join",
	"alloc":          "For pods: berth get pods, berth describe pod/NAME, berth logs NAME, berth exec NAME",
	"annotate":       "Write annotations into the object's block in the configuration, then: berth plan",
	"api-resources":  "Use: berth explain",
	"api-versions":   "There is only one API version. For the format: berth version",
	"attach":         "To follow its output: berth logs -f POD; for a shell in it: berth exec -it POD -- sh",
	"acl":            "Grants define who may do what: berth explain grant, berth get grants, berth auth whoami",
	"autoscale":      "Add an autoscale block to the workload, and run: berth apply",
	"build":          "Write an image block into the configuration, then: berth apply. From a static program: berth image pack",
	"certificate":    "Use: berth cert list",
	"cluster-info":   "berth master list and berth node list show the cluster.",
	"compose":        "Write the services as deployments into a configuration, then: berth plan, berth apply",
	"config":         "To list clusters: berth cluster list; to choose one: berth cluster use NAME",
	"context":        "Use: berth cluster list, berth cluster use NAME",
	"cordon":         "Use: berth node cordon NODE",
	"create":         "Write its block into the configuration, then: berth plan",
	"debug":          "To see why a pod does not run: berth why POD; for a shell in it: berth exec -it POD -- sh\nIf its image has no shell, copy a static BusyBox into it: berth cp busybox POD:/busybox, then: berth exec -it POD -- /busybox sh",
	"deploy":         "Use: berth apply; to list deployments: berth get deployments",
	"down":           "Use: berth destroy; for a development cluster: berth dev down",
	"drain":          "Use: berth node drain NODE; for a forecast: berth plan drain NODE",
	"edit":           "Change the configuration, then: berth plan",
	"expose":         "Write a service into the configuration, then: berth apply. For access from this machine only: berth port-forward",
	"force-unlock":   "There are no locks: if two plans change one object, the second is refused as stale.",
	"info":           "berth master list and berth node list show the cluster.",
	"inspect":        "Use: berth describe KIND/NAME, or as JSON: berth get KIND/NAME --json",
	"install":        "Write a configuration, then: berth apply",
	"join":           "A machine joins with: berth cluster join; a person with: berth login",
	"kill":           "To replace a pod: berth delete POD; to delete it permanently, remove it from the configuration, then: berth apply",
	"kustomize":      "Variables and modules do that: berth plan --var NAME=VALUE, or --var-file FILE",
	"label":          "Write labels into the object's block in the configuration, as in node \"n1\" { labels = … }, then: berth plan",
	"list":           "Use: berth get KIND, for example berth get pods",
	"logout":         "To revoke the certificate: berth cert revoke; to choose another cluster: berth cluster use NAME",
	"ls":             "Use: berth get KIND, for example berth get pods",
	"monitor":        "Use: berth events, berth rollout status, or in the browser: berth ui",
	"patch":          "Change the configuration, then: berth plan",
	"providers":      "There are no providers: kinds are built in. To fetch modules: berth init",
	"proxy":          "One port of a pod or service: berth port-forward; the whole cluster in the browser: berth ui",
	"ps":             "Use: berth get pods",
	"pull":           "Nodes pull images themselves. To import an archive: berth image import FILE",
	"push":           "Nodes pull from registries: push with docker or podman. Without a registry: berth image import FILE",
	"refresh":        "Every plan reads the current state, and shows drift: berth plan",
	"replace":        "Change the configuration, then: berth plan",
	"restart":        "Use: berth rollout restart NAME",
	"rm":             "To replace a pod: berth delete POD; to delete it permanently, remove it from the configuration, then: berth apply",
	"server":         "Use: berth master run; to set up a cluster: berth cluster create",
	"set":            "Change the configuration, or its variables with --var NAME=VALUE, then: berth plan",
	"stack":          "A stack is what a configuration declares: berth apply, berth destroy, berth history, berth state list",
	"start":          "Use: berth apply; a host of a development cluster: berth dev start HOST",
	"stats":          "Use: berth top",
	"stop":           "Set replicas = 0 in the configuration, or remove the block, then: berth apply",
	"swarm":          "Use: berth cluster create, berth cluster join",
	"system":         "berth master list and berth node list show the cluster.",
	"taint":          "To replace the pods of a workload: berth rollout restart NAME. Taints of nodes are in their block: node \"n1\" { taint … }",
	"uncordon":       "Use: berth node uncordon NODE",
	"undo":           "Use: berth rollout undo NAME; a whole stack: berth rollback",
	"uninstall":      "Use: berth destroy",
	"untaint":        "Remove the taint from the node's block in the configuration, then: berth plan",
	"up":             "Use: berth apply; for a development cluster: berth dev up",
	"upgrade":        "Change the configuration, then: berth apply. Modules: berth init --upgrade",
	"use-context":    "Use: berth cluster use NAME",
	"workspace":      "Each configuration names its stack: berth { stack = … }; to choose a cluster: berth cluster use NAME",
	"cluster info":   "berth master list and berth node list show the cluster.",
	"image build":    "Write an image block into the configuration, then: berth apply. From a static program: berth image pack",
	"image ls":       "Use: berth image list",
	"image pull":     "Nodes pull images themselves. To import an archive: berth image import FILE",
	"job list":       "Use: berth get jobs",
	"job status":     "Use: berth get jobs, berth describe job/NAME",
	"job stop":       "Remove the job from the configuration, then: berth apply",
	"node ls":        "Use: berth node list",
	"node ps":        "Use: berth get pods -A --wide",
	"node rm":        "Use: berth node remove NODE",
	"node status":    "Use: berth node list; one of them: berth describe node/NAME",
	"volume create":  "Write it into the configuration, then: berth apply",
	"volume inspect": "Use: berth describe volume/NAME",
	"volume ls":      "Use: berth volume list",
	"volume rm":      "Use: berth volume purge",
}

// foreignFlags has the same for flags, without their dashes.
var foreignFlags = map[string]string{
	"as":             "The login decides who you are: berth login, or --token TOKEN",
	"backend-config": "Omit it: the masters store the state.",
	"cascade":        "Omit it: an object is always deleted with those that it owns.",
	"context":        "To choose a cluster, use --cluster NAME, or permanently: berth cluster use NAME",
	"dry-run":        "Use: berth plan",
	"f":              "Configurations are directories: -C DIR. A saved plan is an argument: berth apply FILE",
	"field-selector": "Filter by labels with -l, or by any field with --jq: --jq '.items[] | select(.spec.node == \"n1\") | .meta.name'",
	"filename":       "Configurations are directories: -C DIR. A saved plan is an argument: berth apply FILE",
	"force":          "Omit it: a plan without errors can be applied. To override policies and freezes: --override-policy and --override-freeze REASON",
	"force-recreate": "To replace the pods of a workload: berth rollout restart NAME",
	"grace-period":   "Set it in the pod's block: grace = \"10s\"",
	"kubeconfig":     "To choose the client configuration: --config FILE, or BERTH_CONFIG",
	"lock":           "Omit it: there are no locks, and stale plans are refused.",
	"lock-timeout":   "Omit it: there are no locks, and stale plans are refused.",
	"o":              "For JSON use -o json or --json, if the command supports it.",
	"output":         "For JSON use -o json or --json, if the command supports it.",
	"prune":          "Omit it: berth apply always deletes objects that the configuration no longer declares.",
	"refresh":        "Omit it: every plan reads the current state.",
	"refresh-only":   "Omit it: berth plan shows drift.",
	"replace":        "To replace the pods of a workload: berth rollout restart NAME, or with a plan: berth plan restart NAME",
	"server":         "To choose a master: --address HOST:PORT",
	"show-labels":    "To print labels: -o yaml; to filter by them: -l KEY=VALUE",
	"sort-by":        "Lists are sorted by name. For another order: --jq '.items | sort_by(.meta.created_at)[] | .meta.name'",
	"state":          "The masters keep the state: berth state list",
	"to-revision":    "Use: berth rollout undo NAME --to N",
	"w":              "To follow changes: berth get --watch, berth events --follow, berth logs --follow, or berth rollout status without a flag",
	"watch":          "To follow changes: berth get --watch, berth events --follow, berth logs --follow, or berth rollout status without a flag",
	"y":              "To approve in advance, use --auto-approve",
	"yes":            "To approve in advance, use --auto-approve",
}

// spelling returns a hint for a command line that cannot be parsed, or "".
func spelling(app *kong.Application, args []string) string {
	node, long := app.Node, map[string]bool{}
	collectFlags(app.Node, long)
	flags := make([]string, 0, len(long))
	for name := range long {
		flags = append(flags, "--"+name)
	}
	slices.Sort(flags)
	word := false // an argument that is not a command has been seen
	for i := 0; i < len(args); i++ {
		a := args[i]
		name, _, _ := strings.Cut(strings.TrimLeft(a, "-"), "=")
		switch {
		case a == "--":
			return ""
		case len(a) > 1 && a[0] == '-' && flagOf(node, a) != nil:
			if valueFollows(node, a) {
				i++
			}
			word = word || name == "all" // a directory may follow it
		case len(a) > 1 && a[0] == '-' && node == app.Node && flagBelow(node, a):
			return "Flags of a command follow its name: berth COMMAND " + a
		case len(a) > 1 && a[0] == '-' && foreignFlags[name] != "":
			return foreignFlags[name]
		case len(a) > 3 && a[0] == '-' && a[1] != '-': // -auto-aprove, as Terraform writes flags
			if s := object.DidYouMean("--"+name, flags); s != "" {
				return s
			}
		case strings.HasPrefix(a, "-"), word:
		default:
			i := slices.IndexFunc(node.Children, func(c *kong.Node) bool { return c.Name == a })
			if i >= 0 {
				node = node.Children[i]
				continue
			}
			word = true
			if s := otherWord(node, a); s != "" {
				return s
			}
		}
	}
	return ""
}

// otherWord returns a hint for a word that is not a subcommand of node: a command of another tool,
// a kind, or a typing error.
func otherWord(node *kong.Node, word string) string {
	path := strings.TrimPrefix(node.FullPath()+" "+word, "berth ")
	if hint := foreignCommands[path]; hint != "" {
		return hint
	}
	names := make([]string, 0, len(node.Children))
	for _, c := range node.Children {
		names = append(names, c.Name)
	}
	if node.Parent == nil {
		if kind, err := object.ParseKind(strings.TrimPrefix(word, "get-")); err == nil {
			info, _ := object.Info(kind)
			return "Use: berth get " + info.Plural
		}
	}
	if at := slices.IndexFunc(names, func(name string) bool { return isTransposition(word, name) }); at >= 0 {
		return fmt.Sprintf("Did you mean %q?", names[at])
	}
	return object.DidYouMean(word, names)
}

// isTransposition reports whether word is name with two adjacent letters swapped, which the edit distance counts as two errors.
func isTransposition(word, name string) bool {
	for i := range len(name) - 1 {
		swapped := []byte(name)
		swapped[i], swapped[i+1] = swapped[i+1], swapped[i]
		if string(swapped) == word {
			return true
		}
	}
	return false
}

// missingValue returns the message for a command line that ends with a flag that needs a value, or "".
func missingValue(app *kong.Application, args []string) string {
	last := args[len(args)-1]
	if !strings.HasPrefix(last, "-") || last == "-" || slices.Contains(args, "--") {
		return ""
	}
	node, _ := typedCommand(app, args)
	f := flagOf(node, last)
	switch {
	case f != nil && !f.IsBool() && valueFollows(node, last):
		return fmt.Sprintf("%s needs a value: %[1]s %s", last, f.FormatPlaceHolder())
	case slices.Contains(namespaceFlagNames, last) && flagBelow(node, last):
		return fmt.Sprintf("%s needs a namespace and a command, as in: berth %[1]s shop get pods", last)
	}
	return ""
}
