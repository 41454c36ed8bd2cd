package clusters

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// The tests in this file generate an application with its framework's own tools, deploy it to a blank server with one
// init and one apply, and use it in Chromium. Images of Debian packages stand in for the official ones.

func startDjangoSite(t *testing.T) *frameworkSite {
	s := startFrameworkSite(t)
	s.publishPostgreSQL()
	s.publishImage(djangoBase, djangoArchive(t))
	s.generateIn(djangoBase, "django")
	return s
}

// logInToDjango creates the visitor's account with a one-off command, and logs the browser in.
func (s *frameworkSite) logInToDjango() {
	s.run(0, "berth run --with-entrypoint web -- sh -ec 'test $PREPARED; test ! -e .env; DJANGO_SUPERUSER_PASSWORD="+visitorPassword+" python3 manage.py createsuperuser --noinput --email a@shop.example --username "+visitorName+"'")
	s.browser.open("/admin/login/?next=/")
	s.browser.fill("username", visitorName, "password", visitorPassword)
	s.browser.submit("username", greeting)
}

func TestDjango(t *testing.T) {
	shareMachineFirst(t)
	s := startDjangoSite(t)
	s.run(0, "git init -q; git config user.name a; git config user.email a@shop.example; git add .; git commit -qm 'Start the shop'")
	s.initialize("Django", "--with", "postgresql")
	s.plansWithin(80, "https://"+shopHost+" (new)", "not committed")
	s.run(0, "git add .; git commit -qm 'Deploy with Berth'; git clone -q . ../stale")
	s.goLive()
	s.logInToDjango()
	s.addNote("saved")

	s.run(0, `for n in 1 2 3 4; do echo "# $n" >>manage.py; git commit -qam "Edit $n"; done; touch debug.py`)
	s.plansWithin(30, "adds 4 commits", "Edit 4", "1 not committed: debug.py", "runs to completion")
	s.releaseEdit("notes/templates/front.html")
	s.run(cli.ExitPolicy, "cd ../stale; "+applyNow, "Checkout lacks the running commit")
}

//tier:drill 9m
func TestDjangoMishapsDrill(t *testing.T) {
	shareMachine(t)
	s := startDjangoSite(t)
	s.deploy("Django", "--with", "postgresql")
	s.logInToDjango()
	s.addNote("saved")

	t.Log("a broken release is reverted, and a backup brings back a deleted upload")
	s.losesNoRequest(func() {
		s.releaseBroken("shop/settings.py", `$a ALLOWED_HOSTS = ["other.example"]`, "answered 400", "allow_4xx = true", "2 old pods still serving")
	})
	s.restoreAfter(s.addNote, "/app/media/saved.txt", "postgresql-0-v18", "data")

	t.Log("a restore to a point in time has the note that no dump has")
	s.workstation.Await("berth -C " + frameworkDirectory + " logs postgresql-0 | grep 'has a new backup'")
	s.addNote("without-dump")
	s.run(0, `then=$(berth exec postgresql-0 -- psql -Atc 'SELECT now()')
		berth exec postgresql-0 -- psql -U postgres app -c 'DELETE FROM notes_note' -c 'SELECT pg_switch_wal()'
		berth backup restore --auto-approve postgresql-0-v18 --at "$then"; berth wait deployment/web`, "To undo the restore")
	s.awaitSite()
	s.check()

	t.Log("the import of docs/moving-in.md replaces a migrated database")
	s.run(0, "berth exec postgresql-0 -- pg_dump -Fc >../old.dump; berth exec postgresql-0 -- psql <../old.dump", "use: berth exec -i")
	s.run(0, `berth exec postgresql-0 -- dropdb --force app
		berth exec postgresql-0 -- createdb app
		berth exec -i postgresql-0 -- pg_restore --no-owner --no-acl --no-comments --single-transaction -d app <../old.dump`)
	s.awaitSite()
	s.check()

	t.Log("what was written during debugging refuses no release")
	s.run(0, `berth exec deployment/web -- python3 -c 'import sqlite3, time; sqlite3.connect("/var/tmp/stray").execute("CREATE TABLE t (a)"); time.sleep(12)'`)
	s.run(0, "echo '# After debugging' >>manage.py; "+applyNow, "2 pods roll", siteAnswers)
	s.check()
}

// Django answers 400 to a name that ALLOWED_HOSTS lacks.
//
//tier:drill 5m
func TestNewNameDrill(t *testing.T) {
	shareMachine(t)
	const newHost = "store." + shopHost
	s := startDjangoSite(t)
	s.deploy("Django", "--with", "postgresql")
	s.setRecord(newHost, s.entrance)
	visit := func(host string) *lab.Recording {
		visits := s.Record(time.Second/2, func() lab.Result { return s.Client.Get("https://" + host + "/") })
		s.AwaitHealthy(visits)
		return visits
	}
	check := func(visits *lab.Recording) {
		s.AwaitHealthy(visits)
		results := visits.Stop()
		if failed := results.Failed(); len(failed) > 0 {
			t.Errorf("%d of %d visits have failed: %v", len(failed), len(results), failed)
		}
	}

	oldName := visit(shopHost)
	s.run(0, "berth init --host "+shopHost+" --host "+newHost+"; "+applyNow+"; berth wait ingress/store-web", siteAnswers)
	newName := visit(newHost)
	s.run(0, `sed -i 's/hosts = .*/hosts = ["`+newHost+`", "`+shopHost+`"]/' main.hcl; `+applyNow, "https://"+newHost+"/ answers 200 OK.")
	check(oldName)
	s.run(0, `sed -i 's/, "`+shopHost+`"]/]/' main.hcl; `+applyNow, "https://"+shopHost+" will no longer be served")
	check(newName)
}

const djangoBase = "library/python:3.13-slim"

func djangoArchive(t *testing.T) string {
	return officialPython.archive(t, "lab.test/django:4", "python3-django", "python3-gunicorn", "python3-whitenoise", "python3-dj-database-url", "python3-psycopg")
}

//tier:drill 6m
func TestRailsDrill(t *testing.T) {
	shareMachine(t)
	const image = "library/ruby:3.3-slim"
	s := startFrameworkSite(t)
	s.publishImage(image, officialRuby.archive(t, "lab.test/rails:7", "ruby-rails", "puma", "ruby-sqlite3"))
	s.generateIn(image, "rails")
	s.deploy("Rails")
	s.browser.open("/")
	s.browser.fill("username", visitorName)
	s.browser.submit("username", greeting)
	s.addNote("saved")
	s.run(0, `berth run web -- bin/rails runner 'puts "#{Note.count} note"'`, "1 note")

	s.releaseEdit("app/views/notes/index.html.erb")
	s.releaseBroken("app/views/notes/index.html.erb", "$a <% raise %>", "answered 500") // without visitors
	s.restoreAfter(s.addNote, "/rails/storage/upload-1", "data")
}

func (s *frameworkSite) addNote(title string) {
	s.browser.open("/")
	s.browser.fill("title", title)
	s.browser.attach("file", title)
	s.browser.submit("title", title)
	s.notes = append(s.notes, title)
}

//tier:drill 8m
func TestWordPressDrill(t *testing.T) {
	shareMachine(t)
	s := startFrameworkSite(t)
	s.publishImage("library/mariadb:11", officialMariaDB.archive(t, "lab.test/mariadb:11"))
	s.publishImage("library/wordpress:6", officialWordPress.archive(t, "lab.test/wordpress:6"))
	s.generateHere("wordpress")
	s.deploy("WordPress")
	s.browser.open("/wp-admin/install.php?step=1")
	s.browser.fill("user_name", visitorName, "admin_password", visitorPassword, "admin_password2", visitorPassword, "admin_email", "a@shop.example")
	s.browser.submit("user_name", "Success!")
	s.browser.open("/wp-login.php?redirect_to=/")
	s.browser.fill("log", visitorName, "pwd", visitorPassword)
	s.browser.submit("log", greeting)
	upload := func(title string) {
		s.browser.open("/wp-admin/media-new.php?browser-uploader")
		s.browser.attach("async-upload", title)
		s.browser.submit("async-upload", title+".txt")
		s.notes = append(s.notes, title)
	}
	upload("saved")

	s.releaseEdit("site.php")
	s.losesNoRequest(func() { s.releaseBroken("site.php", "$a undefined();", "answered 500") })
	uploadWithNewPassword := func(title string) {
		s.workstation.WriteFile("/tmp/password", `a'b"c\d$e@f/%:&é`)
		s.run(0, "berth secret set --replace mariadb_password --file /tmp/password; "+applyNow+" --skip-steps", siteAnswers)
		upload(title)
	}
	s.restoreAfter(uploadWithNewPassword, "/var/www/html/wp-content/uploads", "mariadb-0-v11", "data")
}

func startNodeSite(t *testing.T, application string) *frameworkSite {
	s := startFrameworkSite(t)
	s.publishImage("library/node:20-slim", officialNode.archive(t, "lab.test/node:20"))
	s.generateHere(application)
	return s
}

//tier:drill 4m
func TestSocketIODrill(t *testing.T) {
	shareMachine(t)
	s := startNodeSite(t, "socketio")
	s.deploy("Socket.IO")
	s.releaseEdit("front.html")
	const askForLogin = "s/sendFile.*/sendStatus(401));/"
	s.releaseBroken("server.js", askForLogin, "answered 401", "add allow_4xx = true") // without visitors

	t.Log("the advice releases an intended 401, and later releases do not need it")
	s.run(0, "sed -i '"+askForLogin+"' server.js; sed -i '/front_page/a allow_4xx = true' main.hcl; "+applyNow+" --skip-steps", "answers 401")
	s.run(0, "sed -i '/^allow_4xx/d' main.hcl; "+applyNow+" --skip-steps", "answers 401")
}

// The old pod has to stop before the new one starts, so the requests in between wait.
//
//tier:drill 1m40s
func TestUnsharedVolumeDrill(t *testing.T) {
	shareMachine(t)
	s := startNodeSite(t, "socketio")
	s.run(0, "echo 'VOLUME /data' >>Dockerfile")
	s.deploy("Socket.IO")
	s.run(0, "touch new-file; berth plan", "its requests wait, for up to 15s")
	s.releaseEdit("front.html")
	s.run(0, "berth logs ingress/web", "held_seconds")
}
