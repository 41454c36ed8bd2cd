package object

import "cmp"

// What a new content of a config map or secret does to those who read it.
const (
	ReloadRestart = "restart" // they are new versions, and roll
	ReloadSignal  = "signal"  // running pods get the files, and their containers a signal
	ReloadNone    = "none"    // only new pods see it
)

// ReloadOf is what a new content of the object does; empty for kinds that have none.
func ReloadOf(o Object) string {
	switch x := o.(type) {
	case *ConfigMap:
		return cmp.Or(x.Spec.Reload, ReloadRestart)
	case *Secret:
		return cmp.Or(x.Spec.Reload, ReloadRestart)
	}
	return ""
}

// ConfigMapSpec is configuration as named texts.
type ConfigMapSpec struct {
	Data       map[string]string `json:"data,omitempty" hcl:"data" later:"paths" effect:"reloads" doc:"String values by key. In a volume, each key becomes a file, and a key such as \"conf.d/app.conf\" creates directories."`
	BinaryData map[string]Binary `json:"binary_data,omitempty" hcl:"binary_data" later:"paths" effect:"reloads" doc:"Base64-encoded binary values by key, such as filebase64(\"logo.png\"). They can only be used in volumes."`
	Reload     string            `json:"reload" hcl:"reload" default:"restart" enum:"restart,signal,none" doc:"How running pods get changed data. restart rolls out the workloads that read it. signal updates the files in running pods and sends their reload_signal. With none, only new pods get the change."`
}

// ConfigMap is configuration that pods read, versioned by content.
type ConfigMap struct {
	Meta `json:"meta"`
	Spec ConfigMapSpec `json:"spec"`
}

func (o *ConfigMap) SpecPtr() any   { return &o.Spec }
func (o *ConfigMap) StatusPtr() any { return nil }
func (o *ConfigMap) Clone() Object  { c := *o; return &c }

// SecretSpec is named values that are never shown.
type SecretSpec struct {
	Data       map[string]Sensitive `json:"data,omitempty" hcl:"data" later:"paths" effect:"reloads" doc:"Secret values by key. In a volume, each key becomes a file that is kept in memory, and a key such as \"tls/key.pem\" creates directories."`
	BinaryData map[string]Sensitive `json:"binary_data,omitempty" hcl:"binary_data" later:"paths" effect:"reloads" doc:"Base64-encoded binary values by key, such as filebase64(\"keystore.p12\"). They can only be used in volumes."`
	Reload     string               `json:"reload" hcl:"reload" default:"restart" enum:"restart,signal,none" doc:"How running pods get changed data. restart rolls out the workloads that read it. signal updates the files in running pods and sends their reload_signal. With none, only new pods get the change."`
}

// Secret is a ConfigMap of values that are never shown.
type Secret struct {
	Meta `json:"meta"`
	Spec SecretSpec `json:"spec"`
}

func (o *Secret) SpecPtr() any   { return &o.Spec }
func (o *Secret) StatusPtr() any { return nil }
func (o *Secret) Clone() Object  { c := *o; return &c }

// ContentSpec is one immutable version of a config map's or a secret's data.
type ContentSpec struct {
	Of   Ref                  `json:"of"`
	Data map[string]string    `json:"data,omitempty" later:"paths"`
	Keys map[string]Sensitive `json:"keys,omitempty" later:"paths"` // of a secret; sealed
	// Binary and BinaryKeys are the same of binary_data.
	Binary     map[string]Binary    `json:"binary,omitempty" later:"paths"`
	BinaryKeys map[string]Sensitive `json:"binary_keys,omitempty" later:"paths"`
}

// Content is kept as long as a template reads it, so that a pod of an old
// version that restarts reads what it read before. Its name is
// ContentName(Of, digest).
type Content struct {
	Meta `json:"meta"`
	Spec ContentSpec `json:"spec"`
}

func (o *Content) SpecPtr() any   { return &o.Spec }
func (o *Content) StatusPtr() any { return nil }
func (o *Content) Clone() Object  { c := *o; return &c }
