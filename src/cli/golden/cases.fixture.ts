// The command lines in the golden files, by command. The --help and --json variants are added automatically.

import { makeMovedDir, movedUrl } from "../../master/moving/moved.fixture.ts";
import type { Case } from "./transcript.fixture.ts";

const line = (text: string, more: Omit<Case, "line"> = {}): Case => ({ line: text, ...more });

const joinFilm = `join $URL skn_${"A".repeat(43)} --as film`;

/** Cases that spawn the compiled CLI. src/cli/compiled.test.ts runs them. */
export const compiledCases: Readonly<Record<string, readonly Case[]>> = {
  up: [line("up --data state --port 0", { slow: true, endsAt: /First job|"ready":true/ })],
};

/** "" is `skein` itself. They run in an empty folder. */
export const cases: Readonly<Record<string, readonly Case[]>> = {
  "": [line(""), line("jbo list")],
  run: [
    line("run -- true"),
    line("run -- ffmpeg -i in.mov out.mp4"),
    line("run --detach -- ffmpeg -i in.mov out.mp4", { json: true }),
    line("run"),
    line("run --in none.mov -- ls"),
    line("run --dir square.ts -- ls"),
    line("run --dir . --cwd . -- ls"),
    line("run --out . --detach -- ls"),
  ],
  map: [
    line("map square.ts --input 1..3"),
    line("map square.ts --input 1..3 --detach", { json: true }),
    line("map none.ts --input 1..3"),
  ],
  gateway: [
    line("gateway --id g1 --port 0", { real: true, endsAt: /g1.*http/ }),
    line("gateway --port 0 --trust balancer"),
  ],
  serve: [
    line("serve square.ts --replicas 0..8"),
    line("serve --name web --route / --route web.localhost -- npm start"),
    line("serve --name web --detach -- npm start"),
    line("serve --name api -- node server.js"),
    line("serve"),
    line("serve -- npm start"),
    line("serve npm start"),
    line("serve app.py"),
    line("serve ."),
    line("serve none.ts"),
    line("serve square.ts --dir ."),
    line("serve square.ts --name cafe"),
    line("serve square.ts --replicas 8..1"),
    line("serve square.ts --route http://example.com"),
    line("serve square.ts --env DATABASE_URL"),
  ],
  service: [line("service")],
  "service list": [line("service list")],
  "service get": [
    line("service get web"),
    line("service get square", { json: true }),
    line("service get what"),
  ],
  "service set": [line("service set square --timeout 5m"), line("service set web")],
  "service restart": [line("service restart square")],
  "service rollback": [
    line("service rollback web"),
    line("service rollback web --to v4 -n", { json: true }),
    line("service rollback square"),
  ],
  "service remove": [
    line("service remove web"),
    line("service remove web -n"),
    line("service remove what"),
  ],
  call: [
    line("call square 12"),
    line("call web /users"),
    line("call web /none"),
    line("call web"),
    line("call square {n:12}"),
    line("call square 1 2"),
  ],
  job: [line("job")],
  "job list": [
    line("job list --limit 4"),
    line("job list --filter colour:red"),
    line("job list --state happy"),
  ],
  "job get": [
    line("job get 4f2a"),
    line("job get 77aa"),
    line("job get 9b03 --wait"),
    line("job get beef"),
  ],
  "job cancel": [
    line("job cancel 77aa"),
    line("job cancel 77aa --dry-run"),
    line("job cancel --filter label.team=film"),
    line("job cancel - ", { stdin: "beef\n77aa\n" }),
    line("job cancel"),
  ],
  "job retry": [line("job retry 9b03"), line("job retry --filter state:failed --dry-run")],
  "job report": [line("job report 4f2a job.html"), line("job report 4f2a none/job.html")],
  task: [line("task")],
  "task list": [line("task list 77aa")],
  "task get": [line("task get 77aa/17"), line("task get 9b03"), line("task get 4f2a")],
  "task cancel": [line("task cancel 77aa/17"), line("task cancel 77aa")],
  logs: [
    line("logs 9b03"),
    line("logs 77aa/17 --stderr"),
    line("logs what"),
    line("logs what?"),
    line("logs web"),
    line("logs web --version 4"),
    line("logs web@5/1"),
    line("logs web@2"),
  ],
  results: [line("results 4f2a"), line("results 77aa")],
  data: [line("data")],
  "data put": [
    line("data put square.ts --for 90d"),
    line("data put none.fa"),
    line("data put square.ts --name cafe"),
    line("data put -"),
  ],
  "data get": [
    line("data get genome.fa"),
    line("data get genome.fa -"),
    line("data get shards out"),
    line("data get nothing"),
    line("data get 9b03"),
  ],
  "data list": [line("data list"), line("data list shards")],
  "data rm": [
    line("data rm genome.fa 4f2a"),
    line("data rm shards 77aa -n"),
    line("data rm 4f2a/1"),
  ],
  why: [
    line("why c0de"),
    line("why 77aa/17"),
    line("why 9b03"),
    line("why web"),
    line("why web@4"),
  ],
  queue: [line("queue")],
  "queue list": [line("queue list")],
  "queue set": [line("queue set film --weight 2 --running-max 8"), line("queue set film")],
  "queue pause": [
    line("queue pause film --reason 'the disk is full'"),
    line("queue pause film -n"),
  ],
  "queue resume": [line("queue resume film")],
  ui: [line("ui --no-open")],
  status: [
    line("status"),
    line("status", { env: { SKEIN_TOKEN: "", SKEIN_URL: "", SKEIN_DATA: "empty" } }),
    line("status", { env: { SKEIN_URL: "http://127.0.0.1:2" } }),
  ],
  watch: [line("watch 9b03"), line("watch", { endsAt: /Healthy|overview/ })],
  events: [
    line("events"),
    line("events --worker w3 --limit 1"),
    line("events -f --filter sort:worker.lost"),
  ],
  doctor: [line("doctor"), line("doctor --all")],
  backup: [line("backup new.backup", { real: true })],
  restore: [line("restore night.backup --data new"), line("restore night.backup")],
  master: [line("master --data own --port 0", { env: { SKEIN_TOKEN: "" }, endsAt: /ready/ })],
  journal: [line("journal")],
  "journal move": [
    line(`journal move ${movedUrl} --data moved`, { prepare: makeMovedDir }),
    line("journal move sqlite:other.db"),
    line("journal move etcd://a/skein --data own"),
  ],
  "master list": [line("master list")],
  "master step-down": [line("master step-down --to m2"), line("master step-down --dry-run")],
  worker: [
    line("worker --data own --id w9 --cpus 2 --memory 2GiB", {
      real: true,
      endsAt: /connected to/,
    }),
  ],
  "worker list": [line("worker list")],
  "worker get": [line("worker get gpu-1"), line("worker get nobody")],
  "worker drain": [line("worker drain gpu-1"), line("worker drain nobody")],
  "worker cordon": [line("worker cordon gpu-1 --reason 'driver upgrade'")],
  "worker uncordon": [line("worker uncordon gpu-1"), line("worker uncordon gpu-1 --dry-run")],
  "worker remove": [line("worker remove w3")],
  invite: [
    line("invite"),
    line("invite ana"),
    line("invite --role viewer"),
    line("invite", { real: true }),
  ],
  join: [line(joinFilm), line("join"), line("join 10.0.0.5 skn_7HqYcutShort")],
  leave: [line("leave", { after: joinFilm }), line("leave")],
  autoscale: [
    line("autoscale gpu --workers 5..2 --cpus 8 --add ./add.sh --remove ./remove.sh"),
    line("autoscale gpu --workers 0..2 --add ./add.sh --remove ./remove.sh"),
    line("autoscale gpu --workers 0..2 --cpus 8 --add ./add.sh --remove ./remove.sh", {
      real: true,
    }),
  ],
  token: [line("token")],
  "token create": [
    line("token create ci"),
    line("token create board --role viewer --via https://skein.example.com"),
    line("token create ci --via http://skein.example.com"),
  ],
  "token list": [line("token list")],
  "token end": [line("token end ana"), line("token end nobody", { real: true })],
  // A unit names this machine's paths, so systemd/systemd.test.ts checks it instead.
  systemd: [line("systemd master --lisen"), line("systemd master --listen --new-key")],
  version: [line("version")],
  explain: [
    line("explain journal_full"),
    line("explain worker_lost"),
    line("explain"),
    line("explain x"),
  ],
  completion: [line("completion fish"), line("completion tcsh")],
  help: [line("help exit-codes"), line("help environment"), line("help nonsense")],
};
