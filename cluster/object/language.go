package object

import (
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/object/schema"
)

// Language describes all that may stand in a configuration's files: the blocks of settings, then
// a block for each kind that can be declared. Package hcl reads the settings; a test of hcl/lsp
// holds the two together.
func Language() *schema.Body {
	top := &schema.Body{Elements: slices.Clone(schema.BodyOf(reflect.TypeFor[settings]()).Elements)}
	for _, k := range blockKinds() {
		top.Elements = append(top.Elements, schema.Element{Name: string(k.Kind), Doc: k.Doc, Type: "block", Repeated: true, Labels: []string{"NAME"}, Body: KindBody(k)})
	}
	return top
}

// blockKinds lists the kinds that are declared by a block of their name. Those of instances are not:
// settings has the resource block.
func blockKinds() []KindInfo {
	return slices.DeleteFunc(Kinds(), func(k KindInfo) bool { return !k.Declared || k.Kind == KindResource })
}

// KindBody describes the block of a kind: its own fields, then what every object takes.
func KindBody(k KindInfo) *schema.Body {
	body := &schema.Body{Name: string(k.Kind), Elements: slices.Clone(schema.BodyOf(k.SpecType()).Elements)}
	for _, e := range everyObject().Elements {
		if body.Find(e.Name) == nil && (e.Name != "namespace" || k.Namespaced) {
			body.Elements = append(body.Elements, e)
		}
	}
	return body
}

func everyObject() *schema.Body { return schema.BodyOf(reflect.TypeFor[objectBlock]()) }

// settings are the blocks that declare no object.
type settings struct {
	Berth    berthBlock      `hcl:"berth,block" doc:"Settings of the configuration."`
	Variable []variableBlock `hcl:"variable,block" doc:"A value from outside: var.NAME."`
	Locals   []localsBlock   `hcl:"locals,block" doc:"Values with a name: local.NAME."`
	Output   []outputBlock   `hcl:"output,block" doc:"A value that the configuration shows, or that a module returns."`
	Module   []moduleBlock   `hcl:"module,block" doc:"Another directory as a module, with its inputs; its outputs are module.NAME.OUTPUT."`
	Resource []resourceBlock `hcl:"resource,block" doc:"An instance of a resource_type: its variables are the attributes, its outputs resource.TYPE.NAME.OUTPUT."`
	Data     []dataBlock     `hcl:"data,block" doc:"Objects of other stacks, as they are when the plan is made: data.KIND.NAME."`
	Check    []checkBlock    `hcl:"check,block" doc:"Conditions that a plan warns about if they are false."`
	Moved    []movedBlock    `hcl:"moved,block" doc:"Renames an object; its pods go on."`
	Removed  []removedBlock  `hcl:"removed,block" doc:"What happens to an object that is no longer declared."`
	Import   []importBlock   `hcl:"import,block" doc:"Takes an existing object without a stack into this one."`
}

type berthBlock struct {
	RequiredVersion word `hcl:"required_version" doc:"Versions of berth that this configuration is written for."`
	Stack           word `hcl:"stack" doc:"Name of the stack; default the directory's name."`
	Namespace       word `hcl:"namespace" doc:"Namespace of objects that name none; default \"default\"."`
}

type variableBlock struct {
	Name        string      `hcl:"name,label"`
	Type        word        `hcl:"type" type:"type" doc:"Type of the value."`
	Default     any         `hcl:"default" type:"value" doc:"Value if none is given."`
	Description word        `hcl:"description" doc:"What it is for."`
	Sensitive   bool        `hcl:"sensitive" doc:"Never show it."`
	Nullable    bool        `hcl:"nullable" doc:"Whether it may be null; default true."`
	Validation  []condition `hcl:"validation,block" doc:"Conditions on the value."`
}

type localsBlock struct {
	Values any `hcl:"*"`
}

type outputBlock struct {
	Name         string      `hcl:"name,label"`
	Value        any         `hcl:"value,required" type:"value" doc:"The value."`
	Description  word        `hcl:"description" doc:"What it is."`
	Sensitive    bool        `hcl:"sensitive" doc:"Never show it."`
	DependsOn    []word      `hcl:"depends_on" type:"list of objects" doc:"What must be healthy before."`
	Precondition []condition `hcl:"precondition,block" doc:"Condition before the value is read."`
}

type moduleBlock struct {
	Name   string `hcl:"name,label"`
	Source word   `hcl:"source,required" doc:"Its directory, \"./DIR\", or a git source."`
	Repeat repeat `hcl:",remain"`
	Inputs any    `hcl:"*"`
}

type resourceBlock struct {
	Type      string            `hcl:"type,label"`
	Name      string            `hcl:"name,label"`
	Repeat    repeat            `hcl:",remain"`
	Namespace word              `hcl:"namespace" doc:"Namespace of the instance and of all that it makes. Default: that of the berth block."`
	Lifecycle resourceLifecycle `hcl:"lifecycle,block" doc:"Protection."`
	Inputs    any               `hcl:"*"`
}

type resourceLifecycle struct {
	PreventDestroy bool `hcl:"prevent_destroy" doc:"Refuse plans that destroy the instance."`
}

// repeat is how modules and data are made several times, or not at all.
type repeat struct {
	Count     uint       `hcl:"count" doc:"Make this many; count.index is the number."`
	ForEach   collection `hcl:"for_each" doc:"Make one for each element; each.key and each.value are the element."`
	Enabled   bool       `hcl:"enabled" doc:"false: make none."`
	DependsOn []word     `hcl:"depends_on" type:"list of objects" doc:"What must be healthy before."`
}

type dataBlock struct {
	Kind      string        `hcl:"kind,label"`
	Label     string        `hcl:"name,label"`
	Repeat    repeat        `hcl:",remain"`
	Name      word          `hcl:"name" doc:"Name of the object; default that of the block."`
	Namespace word          `hcl:"namespace" doc:"Namespace of the object; default that of the berth block."`
	Lifecycle dataLifecycle `hcl:"lifecycle,block" doc:"Conditions on what is read."`
}

type dataLifecycle struct {
	Precondition  []condition `hcl:"precondition,block" doc:"Condition before the object is read."`
	Postcondition []condition `hcl:"postcondition,block" doc:"Condition on self, the object that was read."`
}

type checkBlock struct {
	Name   string      `hcl:"name,label"`
	Assert []condition `hcl:"assert,block" doc:"One condition."`
}

type condition struct {
	Condition    bool `hcl:"condition,required" doc:"Must be true."`
	ErrorMessage word `hcl:"error_message,required" doc:"Message if it is false."`
}

type movedBlock struct {
	From word `hcl:"from,required" type:"reference" doc:"Old address."`
	To   word `hcl:"to,required" type:"reference" doc:"New address."`
}

type removedBlock struct {
	From      word             `hcl:"from,required" type:"reference" doc:"Object that is no longer declared."`
	Namespace word             `hcl:"namespace" doc:"Its namespace; default that of the berth block."`
	Lifecycle removedLifecycle `hcl:"lifecycle,block" doc:"What happens to it."`
}

type removedLifecycle struct {
	Destroy bool `hcl:"destroy" doc:"false: keep the object, without a stack. Data is destroyed only if true is written out."`
}

type importBlock struct {
	To    word `hcl:"to,required" type:"reference" doc:"Address of the object."`
	ID    word `hcl:"id" doc:"The object, as kind/namespace/name; or a volume's data, as NODE:/DIRECTORY or volume/NAMESPACE/NAME."`
	Empty bool `hcl:"empty" doc:"Confirms that a volume starts empty, although its path has had data."`
}

// objectBlock is what every object takes beside the fields of its kind.
type objectBlock struct {
	Name        word              `hcl:"name" doc:"Name. Default: the block's, with the key of count or for_each. A change renames the object."`
	Count       uint              `hcl:"count" doc:"Number of objects: NAME-0 and so on; count.index is the number."`
	ForEach     collection        `hcl:"for_each" doc:"One object for each element: NAME-KEY; each.key and each.value are the element."`
	Enabled     bool              `hcl:"enabled" doc:"false: no object."`
	DependsOn   []word            `hcl:"depends_on" type:"list of objects" doc:"Objects that must be healthy first, beside those that it refers to."`
	Namespace   word              `hcl:"namespace" doc:"Namespace. Default: that of the berth block."`
	Labels      map[string]string `hcl:"labels" type:"map of texts" doc:"Labels to find the object by."`
	Annotations map[string]string `hcl:"annotations" type:"map of texts" doc:"Notes for people and tools."`
	Lifecycle   lifecycle         `hcl:"lifecycle,block" doc:"Protection, ignored changes and conditions."`
}

type lifecycle struct {
	PreventDestroy bool        `hcl:"prevent_destroy" doc:"Refuse plans that destroy the object."`
	IgnoreChanges  attributes  `hcl:"ignore_changes" doc:"Attributes whose changes are ignored, or all."`
	Precondition   []condition `hcl:"precondition,block" doc:"Conditions before the object changes."`
	Postcondition  []condition `hcl:"postcondition,block" doc:"Conditions on self, the object in its desired state."`
}

// word is a text that neither a number nor a boolean can stand for.
type word string

// JSONType says so to the JSON schema.
func (word) JSONType() map[string]any { return map[string]any{"type": "string"} }

// collection is what for_each goes through.
type collection struct{}

// TypeText names it in the manual.
func (collection) TypeText() string { return "map or set of texts" }

// JSONType allows maps, lists and expressions.
func (collection) JSONType() map[string]any {
	return map[string]any{"type": []string{"object", "array", "string"}}
}

// attributes is a list of attributes, or all.
type attributes struct{}

// TypeText names it in the manual.
func (attributes) TypeText() string { return "list of attributes" }

// JSONType allows "all" and lists.
func (attributes) JSONType() map[string]any {
	return map[string]any{"anyOf": []any{map[string]any{"const": "all"}, map[string]any{"type": "array", "items": map[string]any{"type": "string"}}}}
}
