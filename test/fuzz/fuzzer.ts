// Sends odd requests to every route that changes something, restarts the master, and compares (J9). It knows
// the cluster only through HTTP, so it also runs against an older release.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { hash } from "node:crypto";
import { hashOfToken } from "../../src/cli/connection/invitation.ts";
import { newToken } from "../../src/protocol/access/token.ts";
import { encodePiece } from "../../src/protocol/log-push.ts";
import type { Route } from "../../src/protocol/route.ts";
import { routes } from "../../src/protocol/routes.ts";
import { until, type ProcessCluster } from "../processes/process-cluster.ts";
import { Random } from "../simulator/random.ts";
import { Draws, toJson, type Known } from "./requests.ts";

type Json = Record<string, unknown>;

export const changing = Object.entries<Route>(routes).filter(([, { method }]) => method !== "GET");

/** The fields of each list that nothing but a request changes. */
const lasting: Readonly<Record<string, readonly string[]>> = {
  jobs: ["id", "task", "queue", "priority", "labels", "command", "unique", "by", "created"],
  queues: ["name", "weight", "runningMax", "queuedMax", "rate", "paused", "pausedReason"],
  schedules: ["name", "cron", "timezone", "everyMs", "labels", "missed", "overlap"],
  services: ["name", "routes", "by"],
  data: ["name", "kind", "size", "kept", "until"],
  tokens: ["name", "role", "on", "by", "created"],
  // No pause expires during a run.
  limits: ["name", "pauses"],
};

export class Fuzzer {
  /** What is wrong, in words. */
  readonly faults: string[] = [];
  /** The routes that have accepted a request. */
  readonly accepted = new Set<string>();
  readonly #cluster: ProcessCluster;
  readonly #random: Random;
  readonly #draws: Draws;
  readonly #jobs: string[] = [];
  /** A deleted job frees its key, and leaves the lists once its attempts have stopped. */
  readonly #deleted = new Set<unknown>();
  readonly #keyed: { readonly body: string; readonly job: unknown }[] = [];
  #pass = "";
  /** A position of the first leader that is far beyond its last batch. */
  #ahead = "";
  #bytes = Buffer.alloc(0);

  /** The cluster has the workers w1 and w2. */
  constructor(cluster: ProcessCluster, seed: number) {
    this.#cluster = cluster;
    this.#random = new Random(String(seed));
    this.#draws = new Draws(this.#random, this.#known());
  }

  /** Sends this many rounds before a crash, and as many before an ordinary stop. */
  async run(rounds: number, wanted: readonly string[] = []): Promise<void> {
    await this.#begin();
    for (const signal of ["SIGKILL", "SIGTERM"] as const) {
      for (let i = 0; i < rounds; i++) await this.#round();
      if (signal === "SIGTERM") await this.#insistOn(wanted);
      if (!(await this.#restart(signal))) return;
    }
  }

  /** Starts a task on w1 that lends its task token to the routes of attempts. */
  async #begin(): Promise<void> {
    const file = join(this.#cluster.dir, "pass");
    const argv = [
      "sh",
      "-c",
      'echo $SKEIN_TOKEN > "$0.new"; mv "$0.new" "$0"; exec sleep 900',
      file,
    ];
    await this.#send("POST", "/v1/workers/w2/cordon", "{}");
    const spec = { task: "holder", needs: tiny, code: { kind: "command", argv } };
    await this.#send("POST", "/v1/jobs", toJson({ spec, inputs: [null] }));
    await until(() => existsSync(file));
    this.#pass = readFileSync(file, "utf8").trim();
    const { headers } = await this.#send("POST", "/v1/workers/w2/cordon", '{"undo":true}');
    this.#ahead = (headers.get("skein-position") ?? "").replace(/\d+$/, "999999999");
  }

  /** Calls each route once, and the richest ones more often. */
  async #round(): Promise<void> {
    for (const [name, route] of changing) {
      const times = ["submit", "setService", "setSchedule"].includes(name) ? 5 : 1;
      for (let i = 0; i < times; i++) await this.#call(name, route);
    }
  }

  /** A new field changes all later draws. So a route that has refused every request gets more of them. */
  async #insistOn(wanted: readonly string[]): Promise<void> {
    for (const [name, route] of changing.filter(([one]) => wanted.includes(one))) {
      for (let i = 0; i < 200 && !this.accepted.has(name); i++) {
        if (name.endsWith("Schedule")) await this.#call("setSchedule", routes.setSchedule);
        await this.#call(name, route);
      }
    }
  }

  /** Returns whether the master has started again. */
  async #restart(signal: "SIGKILL" | "SIGTERM"): Promise<boolean> {
    const before = await this.#view();
    await (signal === "SIGKILL" ? this.#cluster.killMaster() : this.#cluster.stopMaster());
    try {
      await this.#cluster.startMaster();
    } catch (error) {
      this.faults.push(`the master does not start: ${String(error).slice(-600)}`);
      return false;
    }
    const after = await this.#view();
    for (const row of before) if (!after.has(row)) this.faults.push(`changed or lost: ${row}`);
    for (const { body, job } of this.#keyed) {
      if (this.#deleted.has(job)) continue;
      const again = await this.#send("POST", "/v1/jobs", body);
      // If its files were freed meanwhile, a client uploads them and repeats the submit.
      if (again.json["id"] === job || again.json["code"] === "payload_missing") continue;
      this.faults.push(`a repeated submit got ${again.text}: ${body}`);
    }
    return true;
  }

  async #view(): Promise<Set<string>> {
    const rows = new Set<string>();
    for (const [list, fields] of Object.entries(lasting)) {
      const { status, json, text } = await this.#send(
        "GET",
        `/v1/${list}${["tokens", "services", "limits"].includes(list) ? "" : "?limit=1000"}`,
      );
      // An older release has no limits on calls.
      if (list === "limits" && status === 404) continue;
      if (!Array.isArray(json["items"])) throw new Error(`no list of ${list}: ${text}`);
      for (const item of json["items"] as Json[]) {
        // These leave their lists by themselves.
        if (item["state"] === "removing" || item["expires"]) continue;
        if (this.#deleted.has(item["id"]) || this.#deleted.has(item["retryOf"])) continue;
        rows.add(toJson([list, fields.map((one) => item[one])]));
      }
    }
    return rows;
  }

  #known(): Known {
    const random = this.#random;
    const job = () => random.pick([...this.#jobs.slice(-6), "ffff"]);
    const oneOf =
      (...values: unknown[]) =>
      () =>
        random.pick(values);
    return {
      job,
      worker: oneOf("w2"),
      task: oneOf("a", "b", "constructor"),
      topic: oneOf("paid"),
      part: oneOf(0, 1),
      hash: () => hash("sha256", this.#bytes),
      code: () => ({ kind: "command", argv: ["no-such-program", this.#draws.text()] }),
      inputs: () => [this.#draws.text(), -0].slice(random.between(0, 1)),
      payloads: () => undefined,
      filter: oneOf("task:a state:ready,delayed", "task:b state:cancelled"),
      expectedCount: () => undefined,
      dryRun: oneOf(false),
      after: () => [{ job: job(), on: "ended" }],
      since: oneOf("1h"),
      at: oneOf("now", "2020-01-01T00:00:00Z", new Date(Date.now() + 86_400_000).toISOString()),
      until: () => undefined,
      cron: oneOf("0 0 1 1 *"),
      everyMs: () => undefined,
      timezone: oneOf("UTC"),
      for: () => undefined,
      exit: oneOf(false),
      routes: () => [`/${random.pick(["a", "b", this.#draws.text(100)])}`],
      service: oneOf("web", "api", "constructor"),
      schedule: oneOf("nightly", "constructor"),
      hook: oneOf("constructor"),
      drill: oneOf("0123456789abcdef"),
      name: oneOf("a", "b", "constructor", "__proto__"),
    };
  }

  async #call(name: string, route: Route): Promise<void> {
    const random = this.#random;
    this.#bytes = Buffer.from(random.pick(["", "\ufeff"]) + toJson(this.#draws.text()));
    const params = (route.params ? this.#draws.of(route.params) : {}) as Json;
    if (typeof params["task"] === "string") params["task"] = 0;
    if (random.chance(0.7)) Object.assign(params, await this.#targetFor(name));
    const path = route.path.replaceAll(/\/:(\w+)/g, (_, one: string) => `/${inUrl(params[one])}`);
    const query = Object.entries((route.query ? this.#draws.of(route.query) : {}) as Json)
      .filter(([key, value]) => key !== "wait" && value !== undefined)
      .map(([key, value]) => `${key}=${inUrl(value)}`);
    const { body, type } = this.#bodyOf(name, route);
    const token = await this.#tokenFor(name, route);
    const url = [path, query.join("&")].filter(Boolean).join("?");
    const { status, json } = await this.#send(route.method, url, body, { type, token });
    if (status >= 300) return;
    this.accepted.add(name);
    if (name === "deleteJob") this.#deleted.add(json["id"]);
    if (name === "deleteJobs" && json["dryRun"] === false) {
      for (const { id, ok } of json["items"] as Json[]) if (ok) this.#deleted.add(id);
    }
    if (name !== "submit") return;
    this.#jobs.push(String(json["id"]));
    const isKeyed =
      token === undefined && String(body).includes('"key":"') && "key" in JSON.parse(String(body));
    if (isKeyed) this.#keyed.push({ body: String(body), job: json["id"] });
  }

  /** Makes a job in the state that the route needs. */
  async #targetFor(name: string): Promise<Json> {
    if (["changeJob", "sendEvent"].includes(name) || /Named(Job|Event)$/.test(name))
      return this.#namedTarget(name);
    if (name === "removeApp") return { app: "retired" };
    if (name === "unsubscribe") return { topic: "paid", task: "old" };
    if (name === "forgetWorker") return { worker: "w4" };
    if (name === "resumeLimit") return { limit: "provider" };
    if (name === "loss" || name === "acknowledgeLoss") return this.#lossTarget();
    if (!["part", "retryJob", "retryTask"].includes(name)) return {};
    const onFailure = name === "retryTask" ? "ask" : "continue";
    const spec = { task: "t", code: { kind: "command", argv: ["false"] }, needs: tiny, onFailure };
    const body = name === "part" ? { spec, open: true } : { spec, inputs: [null] };
    const job = String((await this.#send("POST", "/v1/jobs", toJson(body))).json["id"]);
    const hasFailed = async () => {
      const { text } = await this.#send("GET", `/v1/jobs/${job}/tasks/0`);
      return /"state":"(failed|asking)"/.test(text);
    };
    if (name !== "part") await until(hasFailed);
    return { job, task: 0, part: 0 };
  }

  /** After the first restart, a client that is ahead of the first leader reports a loss. */
  async #lossTarget(): Promise<Json> {
    await this.#send("GET", "/v1/version", undefined, { seen: this.#ahead });
    const { attention = [] } = (await this.#send("GET", "/v1/overview")).json;
    const batch = (attention as Json[]).find((problem) => "loss" in problem)?.["loss"];
    return batch === undefined ? {} : { batch };
  }

  /** The worker with the app is cordoned, so a named job waits. An older release has no such route. */
  async #namedTarget(name: string): Promise<Json> {
    const id = `${this.#random.hex(4)}/%🎉`;
    const body = toJson({ jobs: [{ task: "a", id, input: this.#draws.text() }] });
    const { items = [] } = (await this.#send("POST", "/v1/enqueue", body)).json;
    const job = String((items as Json[])[0]?.["jobId"]);
    if (name === "retryNamedJob") await this.#send("POST", `/v1/jobs/${job}/cancel`, "{}");
    return { job, task: "a", id };
  }

  #bodyOf(name: string, route: Route): { body?: string | Buffer<ArrayBuffer>; type?: string } {
    if (name === "pushLogs") {
      const place = { flags: 0, job: this.#jobs.at(-1) ?? "", task: 0, attempt: 1, from: 0, at: 0 };
      const body = Buffer.from(encodePiece({ ...place, bytes: new Uint8Array(0) }, crc32));
      return { body, type: "application/octet-stream" };
    }
    if (route.body) {
      // The schemas call these fields optional, but most requests are of no use without them.
      const drawn = this.#draws.of(route.body, ["inputs", "code", "cron", "name", "key"]) as Json;
      if (name === "submitJobs") return { body: toJson(this.#group()) };
      if (name === "setHook") {
        // A drawn address could belong to a third party.
        const url = `${this.#cluster.url}/nowhere/${this.#draws.text(100)}`;
        return { body: toJson({ on: ["trouble.ended"], url }) };
      }
      if (name === "waitJobs") drawn["jobs"] = this.#jobs.slice(-3);
      if (name === "putSmallPayloads") drawn["payloads"] = [this.#bytes.toString("base64")];
      // The ids of tokens are their hashes, which must be new.
      if ("hash" in drawn) drawn["hash"] = this.#random.hex(64);
      return { body: toJson(drawn) };
    }
    const [type] = route.takes ?? [];
    if (type === undefined) return {};
    return { body: this.#bytes, type: type === "*/*" ? this.#random.pick(anyTypes) : type };
  }

  #group(): Json {
    const { spec, inputs: _, ...head } = this.#draws.of(routes.submit.body) as Json;
    if (this.#random.chance(0.5)) return { submits: [{ body: toJson({ spec, ...head }) }] };
    return {
      specs: [spec],
      members: [{ base: 0, head, lines: `${toJson(this.#draws.text())}\n` }],
    };
  }

  async #tokenFor(name: string, { may }: Route): Promise<string | undefined> {
    const isForOwn = may.includes("admin") || may.includes("master");
    if (may.includes("pass") && (!isForOwn || this.#random.chance(0.2))) return this.#pass;
    if (name !== "join" && name !== "leave") return undefined;
    const token = newToken(undefined);
    const made = { hash: hashOfToken(token), role: "viewer", invitation: name === "join" };
    await this.#send("POST", "/v1/tokens", toJson({ ...made, name: `t${this.#random.hex(6)}` }));
    return token;
  }

  async #send(
    method: string,
    path: string,
    body?: string | Buffer<ArrayBuffer>,
    {
      type = "application/json",
      token = this.#cluster.token,
      seen,
    }: Partial<Record<"type" | "token" | "seen", string | undefined>> = {},
  ) {
    const headers = {
      authorization: `Bearer ${token}`,
      ...(body !== undefined && { "content-type": type }),
      ...(seen && { "skein-seen": seen }),
    };
    const signal = AbortSignal.timeout(60_000);
    const response = await fetch(this.#cluster.url + path, {
      method,
      headers,
      body: body ?? null,
      signal,
    });
    const { status } = response;
    const text = await response.text();
    if (status === 500) this.faults.push(`${method} ${path} ${String(body)} got ${text}`);
    const isJson =
      text.startsWith("{") && !response.headers.get("content-type")?.includes("ndjson");
    return {
      status,
      headers: response.headers,
      text,
      json: (isJson ? JSON.parse(text) : {}) as Json,
    };
  }
}

const tiny = { amounts: { cpu: 1 } };
const anyTypes = ["application/json", "application/octet-stream"];

/** A URL cannot carry half a surrogate pair. */
function inUrl(value: unknown): string {
  return encodeURIComponent(Buffer.from(String(value)).toString());
}
