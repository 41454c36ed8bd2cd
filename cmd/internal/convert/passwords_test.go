package convert

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const manifestsWithValue = `
apiVersion: v1
kind: ConfigMap
metadata: {name: app}
data: {TARGET: "%[1]s", app.conf: "a = 1\ntarget %[1]s\n"}
---
apiVersion: v1
kind: Pod
metadata: {name: app}
spec:
  containers:
  - {name: app, image: "app:1", args: ["--to=%[1]s"], env: [{name: OTHER, value: "%[1]s"}], envFrom: [{configMapRef: {name: app}}]}
`

func TestPasswordsInAddresses(t *testing.T) {
	for _, value := range []string{
		"postgres://app:hush@db/shop", "redis://:hush@cache:6379", "amqp://app:a@hush@queue/", "smtp://me@mail.example:hush@mail.example",
		"mysql://app:a/hush+@db/shop", "https://hush0123456789abcdefgh@git.example/a", "https://api.example/?access_token=hush",
		"app:hush@tcp(db)/shop", "jdbc:oracle:thin:app/hush@db:1521", "Server=db;Pwd=hush;", "AccountName=a;AccountKey=hush==",
	} {
		manifests := convert(t, project(t, file("app.yaml", fmt.Sprintf(manifestsWithValue, value))))
		wantAll(t, evaluated(load(t, manifests)), `"TARGET":"`+value+`"`)
		compose := convert(t, project(t, file("app.conf", "target "+value+"\n"),
			file("compose.yaml", service+fmt.Sprintf("    environment: {TARGET: %q}\n    command: [run, %[1]q]\n    volumes: [./app.conf:/app.conf]\n", value))))
		for _, f := range slices.Concat(manifests.Files, compose.Files) {
			reported := !f.IsHCL() && slices.ContainsFunc(compose.Notes, func(n Note) bool { return n.File == f.Path })
			if !f.Private && !reported && strings.Contains(string(f.Data), "hush") {
				t.Errorf("%s reaches %s:\n%s", value, f.Path, f.Data)
			}
		}
		if notes := fmt.Sprint(manifests.Notes, compose.Notes); strings.Contains(notes, "hush") || !strings.Contains(notes, "The key TARGET") {
			t.Errorf("%s has the notes %s", value, notes)
		}
	}
	for _, value := range []string{"http://web:80/users/a@b", "ssh://git@git.example:22/a", "postgres://app:${PASSWORD}@db"} {
		if r := convert(t, project(t, file("app.yaml", fmt.Sprintf(manifestsWithValue, value)))); strings.Contains(fmt.Sprint(r.Notes), "password") {
			t.Errorf("%s has the notes %v", value, r.Notes)
		}
	}
}

func TestPasswordInEscapedJSON(t *testing.T) {
	manifests := fmt.Sprintf(manifestsWithValue, `postgres:\\/\\/app:hush@db\\/shop`)
	for _, f := range convert(t, project(t, file("app.yaml", manifests))).Files {
		if !f.Private && strings.Contains(string(f.Data), "hush") {
			t.Errorf("the password reaches %s:\n%s", f.Path, f.Data)
		}
	}
}
