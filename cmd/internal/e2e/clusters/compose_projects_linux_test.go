package clusters

// composeProject says what TestCompose does with the project testdata/compose/NAME.txtar.
type composeProject struct {
	name      string
	crash     []string // the services whose main processes are killed
	ownerOnly string   // a file with mode 0600
	secret    string   // a text that git must not find in the converted project
	requests  []composeRequest
	edit      *composeEdit
}

// composeRequest is a shell script whose output is compared. It is repeated, so it must be idempotent. $STAGE is the
// name of the stage. Exactly one of in, outside and beside names a service.
type composeRequest struct {
	in      string // The script runs in the container of this service.
	outside string // It runs on another machine. $HOST is the address of the machine on which this service first ran.
	beside  string // It runs on the machine on which this service first ran.
	script  string
	// docker has the answers that show that the project works under Docker, with white space collapsed.
	docker byStage
	// If a note of the report matches the regular expression named, Berth may give the answers in berth instead.
	named string
	berth byStage
}

// byStage has a text for each of composeStages.
type byStage [4]string

func atEachStage(answer string) byStage { return byStage{answer, answer, answer, answer} }

func byRelease(first, second string) byStage { return byStage{first, first, second, second} }

var (
	composeStages = byStage{"start", "crash", "update", "reboot"}
	// stagesSoFar are the answers of a request that stores the name of each stage, and lists what it has stored.
	stagesSoFar    = byStage{"start", "start crash", "start crash update", "start crash update reboot"}
	currentRelease = byRelease("release 1", "release 2")
)

// releaseOf shows that the update has reached a service.
func releaseOf(service string) composeRequest {
	return composeRequest{in: service, script: `echo release $RELEASE`, docker: currentRelease}
}

// storeInRedis writes the stage to one host and lists the stages of another.
func storeInRedis(write, read string) string {
	return `redis-cli -h ` + write + ` hset stages $STAGE 1 >/dev/null && redis-cli -h ` + read + ` hkeys stages`
}

var composeProjects = []composeProject{
	{name: "wordpress", crash: []string{"wordpress", "db"}, requests: []composeRequest{
		releaseOf("wordpress"),
		{outside: "wordpress", script: `curl "$HOST:8001/publish.php?name=$STAGE"`, docker: stagesSoFar},
		{outside: "wordpress", script: `curl $HOST:8001/uploads/start.txt`, docker: atEachStage("start")},
		{outside: "wordpress", script: `curl "$HOST:8001/?rest_route=/wp/v2/media&_fields=slug&orderby=id&order=asc" | tr , '\n' | cut -d'"' -f4`, docker: stagesSoFar},
	}},
	{name: "proxy", crash: []string{"api"}, requests: []composeRequest{
		{outside: "front", script: `curl $HOST:8002/cgi-bin/version`, docker: byRelease("release 1, it's $5", "release 2, it's $5")},
		{outside: "dynamic", script: `curl $HOST:8003/cgi-bin/version`, docker: byRelease("release 1, it's $5", "release 2, it's $5")},
	}, edit: &composeEdit{
		script:    `sed -i s/release/edition/ 'back end/version'`,
		request:   composeRequest{outside: "front", script: `curl $HOST:8002/cgi-bin/version`},
		answer:    "edition 2, it's $5",
		untouched: "front",
	}},
	{name: "broker", crash: []string{"rabbitmq", "prometheus"}, requests: []composeRequest{
		releaseOf("rabbitmq"),
		{in: "client", script: `amqp-declare-queue --url amqp://rabbitmq -d -q $STAGE`, docker: composeStages},
		{outside: "prometheus", script: `curl "$HOST:8004/api/v1/query?query=rabbitmq_queue_messages" | grep -o '"queue":"[a-z]*' | cut -d'"' -f4 | sort`,
			docker: byStage{"start", "crash start", "crash start update", "crash reboot start update"}},
		// Only the samples from before the crash have a single queue.
		{outside: "prometheus", script: `curl $HOST:8004/api/v1/query -d 'query=min_over_time(count(rabbitmq_queue_messages)[1h:1s])' | grep -o '"[0-9]*"]'`, docker: atEachStage(`"1"]`)},
	}},
	{name: "redis", crash: []string{"store"}, requests: []composeRequest{
		releaseOf("store"),
		{in: "store", script: storeInRedis("127.0.0.1", "127.0.0.1"), docker: stagesSoFar},
		{in: "store", script: `redis-cli -h store ping; redis-cli -h redis-store-1 ping`, docker: atEachStage("PONG PONG")},
		{in: "store", script: `grep ' /scratch ' /proc/mounts | grep -oE 'noexec|size=[0-9]+k'`, docker: atEachStage("noexec size=1024k")},
		{in: "store", script: `touch /scratch/$STAGE; ls /scratch`, docker: composeStages,
			named: `tmpfs keeps its files`, berth: byStage{"start", "crash start", "update", "reboot"}},
		{in: "store", script: `touch /dev/shm/$STAGE; ls /dev/shm`, docker: composeStages},
		// Files outside of volumes last until the container is replaced.
		{in: "store", script: `touch /tmp/$STAGE; ls /tmp`, docker: byStage{"start", "crash start", "update", "reboot update"},
			named: `restarts begins with the files of its image`, berth: composeStages},
	}},
	{name: "sentinel", crash: []string{"sentinel", "primary"}, requests: []composeRequest{
		releaseOf("sentinel"),
		{in: "sentinel", script: storeInRedis(`$(redis-cli -p 26379 sentinel get-master-addr-by-name main | head -n 1)`, "replica"), docker: stagesSoFar},
		{in: "sentinel", script: `redis-cli -p 26379 sentinel monitor $STAGE 127.0.0.1 1 2 >/dev/null; redis-cli -p 26379 info sentinel | grep -o 'name=[a-z]*' | cut -c6- | sort`,
			docker: byStage{"main start", "crash main start", "crash main start update", "crash main reboot start update"}},
		{in: "sentinel", script: `head -n 1 /notes.txt`, docker: atEachStage("original")},
		{in: "sentinel", script: `echo $STAGE >>/notes.txt; sed 1d /notes.txt | uniq`, docker: stagesSoFar},
	}},
	{name: "task", crash: []string{"worker", "web"}, requests: []composeRequest{
		{outside: "web", script: `curl $HOST:8005/assets`, docker: byRelease("1", "1 2")},
		{outside: "web", script: `curl $HOST:8005/flaky`, docker: byRelease("1 1", "1 1 2")},
		{outside: "web", script: `curl $HOST:8005/worker`, docker: byRelease("1", "1 2"),
			named: `comes back after a reboot`, berth: byStage{"1", "1", "1 2", "1 2 2"}},
		{outside: "web", script: `curl $HOST:8005/fixtures`, docker: byRelease("run", "run run"),
			named: `docker compose up`, berth: atEachStage("run")},
	}},
	{name: "retry", crash: []string{"db", "app"}, requests: []composeRequest{
		{outside: "app", script: `curl $HOST:8006`, docker: atEachStage("PONG")},
		releaseOf("app"),
		{in: "app", script: storeInRedis("db", "db"), docker: stagesSoFar},
	}},
	{name: "health", crash: []string{"never", "degraded"}, requests: []composeRequest{
		{in: "degraded", script: `touch /dev/shm/degraded; head -n 3 /dev/shm/degraded`, docker: atEachStage("failed failed failed")},
		{in: "client", script: `wget -qO- degraded`, docker: currentRelease},
		{in: "client", script: `wget -qO- never`, docker: currentRelease},
		{outside: "never", script: `curl $HOST:8007`, docker: currentRelease},
	}},
	{name: "singleton", crash: []string{"scheduler"}, requests: []composeRequest{
		releaseOf("scheduler"),
		{in: "witness", script: `echo $(sort -u /data/beats | wc -l) ran, $(uniq /data/beats | sort | uniq -d | wc -l) overlapped`,
			docker: byStage{"1 ran, 0 overlapped", "2 ran, 0 overlapped", "3 ran, 0 overlapped", "4 ran, 0 overlapped"}},
	}},
	{name: "loopback", crash: []string{"admin"}, requests: []composeRequest{
		{outside: "admin", script: `curl $HOST:8008`, docker: currentRelease},
		{beside: "admin", script: `curl 127.0.0.1:8008`, docker: currentRelease},
		{beside: "admin", script: `curl 127.0.0.1:8009`, docker: currentRelease},
		{outside: "admin", script: `curl $HOST:8009 || echo closed`, docker: atEachStage("closed")},
	}},
	{name: "private", crash: []string{"app"}, ownerOnly: "owner.env", secret: "hush", requests: []composeRequest{
		releaseOf("app"),
		{in: "app", script: `env | grep ^APP_ | sort`,
			docker: atEachStage(`APP_HOOK=hush-$5-${x}-%{y} APP_LINK=db/hush-tenant?x=1 APP_OPTIONAL= APP_ORDER=hush-second APP_SALT=hush "quoted"`)},
	}},
}
