package podtemplate

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestOnlyReceivedKeysRoll(t *testing.T) {
	const reference = "${secret.app.data.a}"
	all := []object.EnvFrom{{Secret: "app", Prefix: "X_"}}
	mounts := func(m object.Mount) object.Container { return object.Container{Mounts: []object.Mount{m}} }
	secret := func(spec object.SecretSpec) object.Object {
		return &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Name: "app"}, Spec: spec}
	}
	for name, c := range map[string]struct {
		container object.Container
		want      string
	}{
		"unmounted volume":  {mounts(object.Mount{Volume: "data"}), "a d/a dd password"},
		"variable":          {object.Container{Env: map[string]object.Text{"URL": "db://" + reference}}, "a"},
		"argument":          {object.Container{Args: []string{reference}, SecretArguments: []string{"args[0]"}}, "a"},
		"literal argument":  {object.Container{Args: []string{reference}}, ""},
		"environment":       {object.Container{EnvFrom: all}, "a d/a dd password"},
		"overridden":        {object.Container{EnvFrom: all, Env: map[string]object.Text{"X_a": "1", "dd": "1"}}, "d/a dd password"},
		"config map":        {object.Container{EnvFrom: []object.EnvFrom{{ConfigMap: "app"}}}, ""},
		"volume":            {mounts(object.Mount{Volume: "v"}), "a d/a dd password"},
		"file":              {mounts(object.Mount{Volume: "v", File: "d/a"}), "d/a"},
		"directory":         {mounts(object.Mount{Volume: "v", Directory: "d"}), "d/a"},
		"copied file":       {mounts(object.Mount{Volume: "data", File: "d/a", FromVolume: "v"}), "a"},
		"copy to directory": {mounts(object.Mount{Volume: "data", Directory: "d", FromVolume: "v"}), "a d/a dd password"},
	} {
		pod := &object.PodTemplate{Credentials: "app", Init: []object.Container{c.container}}
		if len(c.container.Mounts) > 0 {
			pod.Volumes = []object.Volume{{Name: "v", Secret: "app"}}
		}
		var rolling []string
		for _, key := range []string{"a", "d/a", "dd", "password"} {
			absent := secret(object.SecretSpec{})
			first := secret(object.SecretSpec{Data: map[string]object.Sensitive{key: {Digest: "1"}}})
			second := secret(object.SecretSpec{Data: map[string]object.Sensitive{key: {Digest: "2"}}})
			binary := secret(object.SecretSpec{BinaryData: map[string]object.Sensitive{key: {Digest: "1"}}})
			rolls := Rolls(pod, first, second)
			if Rolls(pod, absent, first) != rolls || Rolls(pod, binary, absent) != rolls {
				t.Errorf("%s: adding or removing %s has another effect than changing it", name, key)
			}
			if rolls {
				rolling = append(rolling, key)
			}
		}
		if got := strings.Join(rolling, " "); got != c.want {
			t.Errorf("%s rolls for %q, want %q", name, got, c.want)
		}
	}
}

func TestProjectedKeys(t *testing.T) {
	conf := &object.ConfigMap{Meta: object.Meta{Kind: object.KindConfigMap, Name: "conf"}, Spec: object.ConfigMapSpec{Data: map[string]string{"a": "", "b": ""}}}
	get := func(object.Ref) (object.Object, bool) { return conf, true }
	pod := func(key, mountedFile string) *object.PodTemplate {
		return &object.PodTemplate{
			Volumes:    []object.Volume{{Name: "v", Projected: &object.Projection{Sources: []object.FileSource{{ConfigMap: "conf", Key: key, Path: "renamed"}}}}},
			Containers: []object.Container{{Mounts: []object.Mount{{Volume: "v", File: mountedFile}}}},
		}
	}
	for _, file := range []string{"", "renamed"} {
		if p := pod("a", file); !Receives(p, conf.Ref(), "a") || Receives(p, conf.Ref(), "b") || CheckKeys(get, "", p) != nil {
			t.Errorf("file = %q: want a valid pod that receives only the selected key", file)
		}
	}
	if CheckKeys(get, "", pod("missing", "")) == nil || CheckKeys(get, "", pod("a", "a")) == nil {
		t.Error("a missing key or file was accepted")
	}
}
