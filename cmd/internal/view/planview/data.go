package planview

import (
	"fmt"
	"io"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// data prints the volumes that the plan creates, reuses, keeps and destroys.
func (p *printer) data(f *object.Forecast, now time.Time) {
	by := map[string][]object.DataChange{}
	for _, x := range f.Data {
		by[x.What] = append(by[x.What], x)
	}
	if made := by[object.DataNew]; len(made) > 0 {
		size := object.Bytes(0)
		for _, x := range made {
			size += x.Size
		}
		line := fmt.Sprintf("Data: %s to create, %s.", phrase.Plural(len(made), "volume"), size.Human())
		if r := f.Room; r != nil {
			where := r.Node
			if where == "" {
				where = "class " + r.Class
			} else if r.Class != object.DefaultClass {
				where += ", class " + r.Class
			}
			line += fmt.Sprintf(" Least free space afterward: %s, %s.", where, r.Left.Human())
		}
		p.Line(line)
	}
	p.some(by[object.DataImported], func(x object.DataChange) string {
		return fmt.Sprintf("Data: a directory of %s becomes %s, with its contents.", x.Node, x.Volume.Address())
	})
	p.some(by[object.DataTaken], func(x object.DataChange) string {
		return fmt.Sprintf("Data: %s exists%s, and is used again with its data%s.", x.Volume.Address(), on(x, ", on "), used(x, ": "))
	})
	p.some(by[object.DataKept], func(x object.DataChange) string {
		why := "for the next declaration of its name"
		if x.Of.Kind == object.KindStatefulSet {
			why = "for when " + x.Of.Address() + " has that member again"
		}
		return fmt.Sprintf("Data: %s is kept%s%s, %s. To destroy it, use a removed block with destroy = true.", x.Volume.Address(), on(x, " on "), bracket(used(x, "")), why)
	})
	if gone := by[object.DataDestroyed]; len(gone) > 0 {
		p.Line(p.Paint(display.Red, "Data: "+phrase.Plural(len(gone), "volume")+" to destroy"), ". ", restorable(gone))
		p.holdings(gone, now, false)
	}
	p.backups(f.Backups)
}

// some prints a line for each of the first volumes, and counts the others.
func (p *printer) some(list []object.DataChange, text func(object.DataChange) string) {
	const most = 5
	for i, x := range list {
		if i == most && len(list) > most+1 {
			p.Line(fmt.Sprintf("Data: the same for %d more volumes.", len(list)-most))
			return
		}
		p.Line(text(x))
	}
}

func on(x object.DataChange, before string) string {
	if x.Node == "" {
		return ""
	}
	return before + x.Node
}

func used(x object.DataChange, before string) string {
	if x.Used == 0 {
		return ""
	}
	return before + x.Used.Human()
}

func bracket(text string) string {
	if text == "" {
		return ""
	}
	return " (" + text + ")"
}

// restorable returns how long destroyed data can be restored.
func restorable(list []object.DataChange) string {
	first := list[0].Until
	for _, x := range list {
		if x.Until.Before(first) {
			first = x.Until
		}
	}
	if first.IsZero() {
		return "It will be deleted at once, and cannot be restored."
	}
	return "It can be restored until " + first.UTC().Format("2006-01-02 15:04 MST") + ", and uses its space until then."
}

// holdings lists the contents of volumes: their size, node, last write and last backup. The last
// write is printed relative to now, or else as a time.
func (p *printer) holdings(list []object.DataChange, now time.Time, relative bool) {
	const most = 20
	width, in := 0, phrase.Qualifier(list, func(x object.DataChange) object.Ref { return x.Volume })
	for _, x := range list {
		width = max(width, display.Cells(in(x.Volume)+x.Volume.Address()))
	}
	for i, x := range list {
		if i == most && len(list) > most+1 {
			p.Line(fmt.Sprintf("  … and %d more", len(list)-most))
			return
		}
		how := "up to " + x.Size.Human() // not measured yet
		if x.Used > 0 || !x.Written.IsZero() {
			how = x.Used.Human()
		}
		if x.Node == "" {
			how = "empty"
		}
		how += on(x, " on ")
		switch {
		case x.Written.IsZero():
		case !relative:
			how += ", last reported write " + x.Written.UTC().Format("2006-01-02 15:04:05 MST")
		default:
			how += ", last reported write " + phrase.Duration(now.Sub(x.Written).Round(time.Second)) + " ago"
		}
		if x.Node != "" || !x.Backup.IsZero() {
			how += ", " + backupAge(x, now)
		}
		p.Line("  ", display.Pad(in(x.Volume)+x.Volume.Address(), width), "  ", how)
	}
}

// Undecided prints the error for a plan that destroys a stack without a decision about its data.
func Undecided(w io.Writer, plan *object.Plan, now time.Time, o display.Options) error {
	return display.Diagnostics(w, undecidedData(plan, now), o)
}

// undecidedData returns the error that Undecided prints, if the plan has one.
func undecidedData(plan *object.Plan, now time.Time) object.Diagnostics {
	list := plan.Undecided()
	if len(list) == 0 {
		return nil
	}
	next := "next stack " + plan.Stack
	if of := list[0].Of; of.Kind == object.KindStatefulSet {
		next = "next " + of.Address()
	}
	return object.Diagnostics{{Severity: object.SeverityError, Summary: "This would destroy data", Detail: rendered(func(p *printer) { p.holdings(list, now, true) }) +
		"\nTo destroy it, use --destroy-data: it can be restored for the time in its class, by default 72h. To keep it for the " + next + ", use --keep-data."}}
}
