package clusters

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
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

// undoBadMigration follows docs/postgresql-recovery.md after a migration has dropped a column.
func (y *firstYear) undoBadMigration() {
	y.checkKeysOfArchive()
	y.changeModels("sed -i /address/d orders/models.py")
	before := y.query("", "SELECT max(id) FROM orders_order")
	released := time.Now()
	y.run(0, applyNow+" --skip-steps")
	y.AwaitHealthy(y.orders)
	advice := y.run(0, "berth rollback --auto-approve", "were not undone", "docs/postgresql-recovery.md")

	guide := y.reader
	guide.open("docs/postgresql-recovery.md")
	guide.followThrough("berth apply --target")
	printed := regexp.MustCompile(`berth backup restore .*`).FindString(advice)
	y.contains(printed, strings.TrimSuffix(guide.steps[0].Command, "42"))
	guide.steps[0].Command = printed
	guide.followThrough("berth exec -i postgresql-0")
	y.failsOnlyBetween("the bad migration", released, time.Now()) // the former code needs the column
	y.contains(y.query("", "SELECT 'lacking ' || count(*) FROM orders_order WHERE address IS NULL AND id <= "+before), "lacking 0")
	y.checkOrders("", y.orders.Results())

	y.withoutOutage("the same migration in staging, on production's data", func() {
		y.query("", "DELETE FROM django_migrations WHERE app = 'orders' AND name != '0001_initial'")
		y.run(0, "rm scratch.hcl")
		dumped := y.orders.Results()
		guide.followToEnd()
		y.checkOrders("--environment staging", dumped)
		const columns = "SELECT count(*) || ' columns' FROM information_schema.columns WHERE table_name = 'orders_order'"
		y.contains(y.query("--environment staging", columns), "2 columns")
		y.contains(y.query("", columns), "3 columns")
		y.run(0, "git checkout orders; git clean -f orders; "+applyNow)
	})
}

// checkKeysOfArchive expects that no database can open the cluster's backup, and that only production has the archive.
func (y *firstYear) checkKeysOfArchive() {
	const printEnv = "berth exec %s postgresql-0 -- env | grep -q '%s'"
	y.run(1, fmt.Sprintf(printEnv, "", drillPassphrase))
	y.run(1, fmt.Sprintf(printEnv, "--environment staging", "PGBACKREST"))
	y.run(0, fmt.Sprintf(printEnv, "", "PGBACKREST"))
}

// changeModels runs a script in the application's directory, and lets Django write its migrations.
func (s *frameworkSite) changeModels(script string) {
	s.runInImage(djangoBase, "export SECRET_KEY=build\n"+script+"\npython3 manage.py makemigrations orders")
}

func (s *frameworkSite) query(flags, statement string) string {
	return s.workstation.Run(fmt.Sprintf(`berth -C %s exec %s service/postgresql-primary -- psql -XAtc "%s"`, frameworkDirectory, flags, statement))
}

// postgresWithApt returns the archive of an image in which the module's Dockerfile works as it does in the official one.
func postgresWithApt(t *testing.T) string {
	return officialPostgres18.archiveBy(t, officialFiles+"postgres-with-apt.sh", "lab.test/postgres:18")
}
