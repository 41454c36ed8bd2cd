package page

import (
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"html/template"
	"io"
	"reflect"
	"strings"

	"github.com/berthdev/berth/cmd/internal/view/planview"
)

//go:embed plan.html
var planText string

//go:embed plan.css
var planStyle string

var planPage = template.Must(template.New("plan").Funcs(template.FuncMap{"text": planHTML, "first": first, "after": after}).Parse(planText))

// Plan writes a plan as a self-contained HTML file without scripts or requests. Its policy allows
// only its own style, by digest.
func Plan(w io.Writer, p *planview.Page) error {
	base, err := embedded.ReadFile("files/base.css")
	if err != nil {
		return err
	}
	style := string(base) + planStyle
	sum := sha256.Sum256([]byte(style))
	return planPage.Execute(w, struct {
		*planview.Page
		Style  template.CSS
		Policy string
	}{p, template.CSS(style), "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'; base-uri 'none'; form-action 'none'"})
}

// first returns up to n elements of a list; after returns the others.
func first(n int, list any) any {
	v := reflect.ValueOf(list)
	return v.Slice(0, min(n, v.Len())).Interface()
}

func after(n int, list any) any {
	v := reflect.ValueOf(list)
	return v.Slice(min(n, v.Len()), v.Len()).Interface()
}

var escaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// planHTML returns a text as the content of an element. It does not escape quotes, since plans have
// many of them.
func planHTML(t planview.Text) template.HTML {
	var b strings.Builder
	for _, x := range t {
		if x.Style == "" {
			_, _ = escaper.WriteString(&b, x.Text)
			continue
		}
		b.WriteString(`<span class="` + x.Style + `">`)
		_, _ = escaper.WriteString(&b, x.Text)
		b.WriteString("</span>")
	}
	return template.HTML(b.String())
}
