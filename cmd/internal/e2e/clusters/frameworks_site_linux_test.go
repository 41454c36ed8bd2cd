package clusters

import (
	"os/exec"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// frameworkSite is a blank server, and a workstation with the source of an application.
type frameworkSite struct {
	*tutorialSite
	browser *browserUser
	release string
	notes   []string // that the site has confirmed, in alphabetical order
}

const (
	frameworkDirectory = "shop"
	visitorName        = "visitor"
	visitorPassword    = "long-enough-for-any-validator-83"
	greeting           = "Hello, " + visitorName
)

func startFrameworkSite(t *testing.T, further ...standIn) *frameworkSite {
	return startFrameworkSiteOn(t, lab.Options{Machines: 1}, further...)
}

func startFrameworkSiteOn(t *testing.T, servers lab.Options, further ...standIn) *frameworkSite {
	needContainers(t)
	e2e.Chromium(t)
	e2e.DependOn(t, "testdata/frameworks")
	s := &frameworkSite{tutorialSite: startBlankSite(t, servers, further...), release: "first-release"}
	// With its default driver, Buildah would copy the whole image for each instruction.
	s.workstation.Run("mkdir -p /var/lib/containers; mount -t tmpfs none /var/lib/containers; sed -i s/vfs/overlay/ /etc/containers/storage.conf")
	return s
}

// unpack writes the files of an archive in testdata/frameworks. Its comment is the script that runs the framework's generator.
func (s *frameworkSite) unpack(name string) (dir, script string) {
	archive, err := txtar.ParseFile("testdata/frameworks/" + name + ".txtar")
	noError(s.t, err)
	dir = s.t.TempDir()
	noError(s.t, txtar.Write(archive, dir))
	return dir, string(archive.Comment)
}

// generateIn runs the generator in the application's base image.
func (s *frameworkSite) generateIn(image, name string) {
	dir, script := s.unpack(name)
	s.workstation.UploadDirectory(dir, frameworkDirectory)
	s.runInImage(image, script)
}

func (s *frameworkSite) runInImage(image, script string) {
	s.workstation.WriteFile("/tmp/generate", script)
	s.run(0, `buildah run --volume "$PWD:/source" --workingdir /source "$(buildah from -q docker.io/`+image+`)" sh -ec "$(cat /tmp/generate)"`)
}

// generateHere runs the generator outside the lab, where npm has a registry.
func (s *frameworkSite) generateHere(name string) {
	dir, script := s.unpack(name)
	cmd := exec.CommandContext(s.t.Context(), "sh", "-ec", script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
	s.workstation.UploadDirectory(dir, frameworkDirectory)
}

// run runs a script in the application's directory, and expects an exit code and some texts.
func (s *frameworkSite) run(code int, script string, want ...string) string {
	s.t.Helper()
	cmd := s.workstation.Command("env", "-C", frameworkDirectory, "timeout", "20m", "sh", "-ec", script)
	output, err := cmd.CombinedOutput()
	s.t.Logf("%s $ %s\n%s", time.Now().UTC().Format(time.TimeOnly), script, output)
	if cmd.ProcessState.ExitCode() != code {
		s.t.Fatalf("want exit code %d, got the error %v", code, err)
	}
	for _, text := range want {
		if !strings.Contains(strings.Join(strings.Fields(string(output)), " "), text) {
			s.t.Errorf("the output lacks %q", text)
		}
	}
	return string(output)
}

// plansWithin expects a plan with some texts that fills at most a number of rows in a terminal of 100 columns.
func (s *frameworkSite) plansWithin(most int, want ...string) {
	s.t.Helper()
	rows := 0
	for line := range strings.Lines(s.run(0, "script -qec 'stty cols 100; NO_COLOR=1 berth plan' /dev/null", want...)) {
		rows += 1 + (utf8.RuneCountInString(strings.TrimRight(line, "\r\n"))-1)/100
	}
	if rows > most {
		s.t.Errorf("the plan has %d rows", rows)
	}
}

const (
	applyNow    = "berth apply --auto-approve"
	siteAnswers = "https://" + shopHost + "/ answers 200 OK."
)

// deploy runs the two commands of the README.
func (s *frameworkSite) deploy(framework string, flags ...string) {
	s.initialize(framework, flags...)
	s.goLive()
}

func (s *frameworkSite) initialize(framework string, flags ...string) {
	s.run(0, "berth init --auto-approve --host "+shopHost+" --machine ops@n1 "+strings.Join(flags, " "), framework+" (")
}

func (s *frameworkSite) goLive() {
	s.run(0, applyNow, siteAnswers)
	s.run(0, "berth wait ingress/web")
	s.awaitSite()
	s.browser = s.openBrowser()
}

func (s *frameworkSite) awaitSite() {
	s.Eventually("the site answers", func() error { return s.Client.Get(shopURL).Err })
}

func (s *frameworkSite) check() {
	s.t.Helper()
	s.browser.checkFrontPage(s.release, s.notes)
}

// losesNoRequest also checks the site after the action.
func (s *frameworkSite) losesNoRequest(action func()) {
	s.t.Helper()
	visits := s.Record(time.Second/2, func() lab.Result { return s.Client.Get(shopURL) })
	s.AwaitHealthy(visits)
	action()
	if failed := visits.Stop().Failed(); len(failed) > 0 {
		s.t.Errorf("requests have failed: %v", failed)
	}
	s.check()
}

// releaseEdit changes the file that has the text of the front page.
func (s *frameworkSite) releaseEdit(file string) {
	s.check()
	s.release = "second-release"
	s.losesNoRequest(func() { s.run(0, "sed -i s/first-release/second-release/ "+file+"; "+applyNow, siteAnswers) })
}

// releaseBroken edits a file with sed, expects a revert with some texts, and undoes the edit.
func (s *frameworkSite) releaseBroken(file, edit string, want ...string) {
	s.workstation.WriteFile("/tmp/edit", edit)
	s.run(0, "cp "+file+" /tmp/original; sed -i -f /tmp/edit "+file)
	s.run(cli.ExitFailed, applyNow, append(want, "was reverted")...)
	s.run(0, "cp /tmp/original "+file)
	s.check()
}

func (s *frameworkSite) addBackup() {
	s.run(0, "berth init --with backup=https://s3.example/backups")
	for _, variable := range []string{"backup_passphrase", "backup_access_key_id", "backup_secret_access_key"} {
		s.run(0, "echo '"+tutorialSecrets[variable]+"' | berth secret set "+variable)
	}
	s.run(0, applyNow+"; berth backup run")
}

// awaitArchive waits until the module's job finds a backup in the archive.
func (s *frameworkSite) awaitArchive() {
	s.workstation.Await("berth -C " + frameworkDirectory + " job run postgresql-archive")
}

// restoreAfter backs the site up, adds a note, deletes an upload, and restores the volumes.
func (s *frameworkSite) restoreAfter(addNote func(title string), upload string, volumes ...string) {
	s.addBackup()
	saved := s.notes
	addNote("unsaved")
	s.notes = saved
	s.run(0, "berth exec deployment/web -- sh -c 'rm -r "+upload+"'")
	for _, volume := range volumes {
		s.run(0, "berth backup restore --auto-approve "+volume)
	}
	s.run(0, "berth wait deployment/web")
	s.awaitSite()
	s.check()
}
