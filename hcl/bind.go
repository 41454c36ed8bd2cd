package hcl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Bind sets the cluster attribute of a directory's berth block, and adds the block if necessary. It returns the changed
// file, which keeps its comments, encoding and line endings, or "" if the attribute has the ID already. It never replaces
// another ID or an expression.
func Bind(dir, clusterID string) (file string, _ error) {
	if !clusterForm.MatchString(clusterID) {
		return "", fmt.Errorf("%q is not the ID of a cluster", clusterID)
	}
	r := newRun(dir, Options{})
	d := directory{bodies: r.read()}
	if d.bodies == nil {
		return "", r.diags
	}
	file = filepath.Join(dir, d.settingsFile())
	original, err := ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	text, err := textfile.Plain(original)
	if err != nil {
		return "", err
	}
	bound, err := withCluster(file, string(text), clusterID)
	if err != nil || bound == string(text) {
		return "", err
	}
	if formatIfNative(file, string(text)) == string(text) { // it must still pass berth fmt --check
		bound = formatIfNative(file, bound)
	}
	return file, durable.Write(file, 0o644, func(w io.Writer) error {
		_, err := w.Write(textfile.Encode([]byte(bound), original))
		return err
	})
}

// settingsFile returns the name of the file that has the berth block, or that is to receive it.
func (d *directory) settingsFile() string {
	if found := d.blocks("berth"); len(found) > 0 {
		return filepath.Base(found[0].Body.Src.Name)
	}
	for _, k := range d.blocks("machines") {
		if name := filepath.Base(k.Body.Src.Name); filepath.Ext(name) == ".hcl" {
			return name
		}
	}
	return "main.hcl"
}

// formatIfNative formats the native syntax, and returns other text unchanged.
func formatIfNative(file, text string) string {
	formatted, diags := FormatSource(file, []byte(text))
	if diags.HasErrors() || filepath.Ext(file) != ".hcl" {
		return text
	}
	return string(formatted)
}

// withCluster returns the text of a file with the cluster attribute.
func withCluster(file, text, id string) (string, error) {
	isJSON := filepath.Ext(file) == ".json"
	body, diags := parse(&syntax.Source{Name: file, Data: []byte(text)}, isJSON)
	if diags.HasErrors() {
		return "", diags
	}
	line := fmt.Sprintf("  %s = %q\n", settingCluster, id)
	i := slices.IndexFunc(body.Blocks, func(k syntax.Block) bool { return k.Kind == "berth" })
	if i < 0 {
		if text != "" {
			text = strings.TrimRight(text, "\n") + "\n\n"
		}
		return text + "berth {\n" + line + "}\n", nil
	}
	settings := &body.Blocks[i].Body
	if a := settings.Attr(settingCluster); a != nil {
		if condition, ok := strings.CutSuffix(text[a.ExprAt.Start:a.ExprAt.End], `? "" : ""`); ok { // some environments are not bound
			return text[:a.ExprAt.Start] + condition + `? "" : ` + strconv.Quote(id) + text[a.ExprAt.End:], nil
		}
		v, diags := a.Value(&hcl.EvalContext{})
		replaceable := v.IsNull() || v.RawEquals(cty.StringVal("")) || v.RawEquals(cty.StringVal(id))
		if diags.HasErrors() || !replaceable {
			return "", fmt.Errorf("%s:%d already sets cluster; change its value to %q", file, body.Src.Line(a.NameAt.Start), id)
		}
		return text[:a.ExprAt.Start] + strconv.Quote(id) + text[a.ExprAt.End:], nil
	}
	if isJSON {
		return insertMember(text, int(settings.At.Start), fmt.Sprintf("%q: %q", settingCluster, id)), nil
	}
	native, diags := syntax.ParseNative([]byte(text), file) // only this parser records the braces
	if diags.HasErrors() {
		return "", diags
	}
	return insertLine(text, native.Blocks[i], line), nil
}

// insertMember adds a member to the JSON object whose closing brace is at an offset.
func insertMember(text string, closing int, member string) string {
	before := strings.TrimRight(text[:closing], " \t\n")
	if !strings.HasSuffix(before, "{") {
		member = ", " + member
	}
	return before + member + text[len(before):]
}

// insertLine adds a line at the end of a block, which may be written on a single line.
func insertLine(text string, k *hclsyntax.Block, line string) string {
	start, end := k.OpenBraceRange.End.Byte, k.CloseBraceRange.Start.Byte
	content := strings.TrimRight(text[start:end], " \t")
	if content != "" && !strings.HasSuffix(content, "\n") {
		content = "\n  " + strings.TrimSpace(content) + "\n"
	}
	return text[:start] + cmp.Or(content, "\n") + line + text[end:]
}
