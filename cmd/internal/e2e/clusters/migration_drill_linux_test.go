package clusters

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
	"github.com/berthdev/berth/node/ociarchive"
)

// addOrders gives the Django site a page that stores orders.
const addOrders = `
python3 manage.py startapp orders
echo 'INSTALLED_APPS += ["orders"]' >>shop/settings.py
cat >>orders/models.py <<'END'
class Order(models.Model):
    item = models.TextField()
    address = models.TextField(null=True, default="street")
END
cat >>shop/urls.py <<'END'
from django.http import HttpResponse
from django.views.decorators.csrf import csrf_exempt
from orders.models import Order
urlpatterns += [path("orders", csrf_exempt(lambda request: HttpResponse(Order.objects.create(item=request.POST["item"]).id)))]
END`

// TestBadMigrationDrill follows docs/postgresql-recovery.md after a Django migration has dropped a column while orders
// arrive. The apply builds the database's image with apt.
//
//tier:drill 14m
func TestBadMigrationDrill(t *testing.T) {
	shareMachine(t)
	s := startFrameworkSite(t)
	s.publishPostgreSQLFrom(postgresWithApt(t))
	s.publishImage(djangoBase, djangoArchive(t))
	s.generateIn(djangoBase, "django")
	s.changeModels(addOrders)
	s.deploy("Django", "--with", "postgresql")
	s.addBackup()
	s.awaitArchive()
	s.run(0, "berth init --environment staging; "+applyNow+" --environment staging")
	const printEnv = "berth exec %s postgresql-0 -- env | grep -q '%s'"
	s.run(1, fmt.Sprintf(printEnv, "", drillPassphrase))
	s.run(1, fmt.Sprintf(printEnv, "--environment staging", "PGBACKREST"))
	s.run(0, fmt.Sprintf(printEnv, "", "PGBACKREST"))

	orders := s.Record(time.Second/2, func() lab.Result { return s.Client.Write(shopURL + "/orders") })
	s.AwaitHealthy(orders)
	s.changeModels("sed -i /address/d orders/models.py")
	before := s.query("", "SELECT max(id) FROM orders_order")
	s.run(0, applyNow+" --skip-steps")
	s.AwaitHealthy(orders)
	advice := s.run(0, "berth rollback --auto-approve", "were not undone", "docs/postgresql-recovery.md")

	guide := &tutorialReader{tutorialSite: s.tutorialSite, dir: frameworkDirectory + "/"}
	guide.open("docs/postgresql-recovery.md")
	guide.followThrough("berth apply --target")
	printed := regexp.MustCompile(`berth backup restore .*`).FindString(advice)
	s.contains(printed, strings.TrimSuffix(guide.steps[0].Command, "42"))
	guide.steps[0].Command = printed
	guide.followThrough("berth exec -i postgresql-0")
	s.AwaitHealthy(orders)
	confirmed := orders.Stop().Confirmed()
	s.contains(s.query("", "SELECT 'lacking ' || count(*) FROM orders_order WHERE address IS NULL AND id <= "+before), "lacking 0")
	checkOrders := func(flags string) {
		stored := strings.Fields(s.query(flags, "SELECT item FROM orders_order"))
		if i := slices.IndexFunc(confirmed, func(item string) bool { return !slices.Contains(stored, item) }); i >= 0 {
			t.Errorf("the order %s is lost", confirmed[i])
		}
	}
	checkOrders("")
	t.Logf("All %d orders are there.", len(confirmed))

	t.Log("the same migration in staging, on production's data")
	s.query("", "DELETE FROM django_migrations WHERE app = 'orders' AND name != '0001_initial'")
	s.run(0, "rm scratch.hcl")
	guide.followToEnd()
	checkOrders("--environment staging")
	const columns = "SELECT count(*) || ' columns' FROM information_schema.columns WHERE table_name = 'orders_order'"
	s.contains(s.query("--environment staging", columns), "2 columns")
	s.contains(s.query("", columns), "3 columns")
}

// changeModels runs a script in the application's directory, and lets Django write its migrations.
func (s *frameworkSite) changeModels(script string) {
	s.runInImage(djangoBase, "export SECRET_KEY=build\n"+script+"\npython3 manage.py makemigrations orders")
}

func (s *frameworkSite) query(flags, statement string) string {
	return s.workstation.Run(fmt.Sprintf(`berth -C %s exec %s postgresql-0 -- psql -XAtc "%s"`, frameworkDirectory, flags, statement))
}

// postgresWithApt returns the archive of an image in which the module's Dockerfile works as it does in the official one.
func postgresWithApt(t *testing.T) string {
	cache, err := os.UserCacheDir()
	noError(t, err)
	root := filepath.Join(cache, "berth", "lab", "postgres")
	once(t, ".", "unshare", "--mount", "sh", "testdata/postgres-image.sh", root)
	archive, err := os.Create(filepath.Join(t.TempDir(), "image.tar"))
	noError(t, err)
	defer archive.Close()
	noError(t, ociarchive.Write(archive, "lab.test/postgres:17", root+"/usr/sbin/ldconfig", ociarchive.Config{Root: root}))
	return archive.Name()
}
