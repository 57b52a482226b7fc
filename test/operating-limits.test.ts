// Tries the documented limits of masters, workers, stored data, services and gateways on both sides of their value, without
// processes and in virtual time. A count that would take too long to reach is lowered first.

import { request, type IncomingMessage } from "node:http";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { describe, expect, onTestFinished, test } from "vitest";
import { Cluster, plainSpec } from "../src/core/cluster.fixture.ts";
import { dataCluster } from "../src/core/data/data-cluster.fixture.ts";
import { command, ServiceCluster } from "../src/core/services/services.fixture.ts";
import {
  ask,
  gatewayFor,
  head,
  httpReplica,
  RawClient,
  rawReplica,
  until,
} from "../src/gateway/gateway.fixture.ts";
import {
  ApiWorld,
  commandSpec,
  token,
  type Answered,
} from "../src/master/api/api-world.fixture.ts";
import { NamedMetrics } from "../src/master/health/metrics/named-metrics.ts";
import { Registry } from "../src/master/health/metrics/registry.ts";
import { stopsWork } from "../src/master/storage/disk/usage-watch.ts";
import { storeCopies } from "../src/master/wiring/blob-store.ts";
import type { Stores } from "../src/master/wiring/parts.ts";
import { limits } from "../src/protocol/limits.ts";
import { endReasons } from "../src/protocol/model.ts";
import { slotLimitsOf } from "../src/worker/info.ts";
import type { WorkerOptions } from "../src/worker/options.ts";

type Limit = keyof typeof limits;

interface RequestCase {
  readonly limit: Limit;
  readonly lowered?: number;
  readonly send: (world: ApiWorld, size: number) => Promise<Answered>;
  /** Matches the code, the message and the hint. */
  readonly refusal: RegExp;
}

const ndjson = "application/x-ndjson";

const requests: readonly RequestCase[] = [
  {
    limit: "filterCharsMax",
    send: (world, chars) =>
      world.get(`/v1/jobs?filter=${encodeURIComponent("search:".padEnd(chars, "語"))}`),
    refusal: /^bad_request.*the limit is 2,000.*shorter/,
  },
  {
    limit: "partBytesMax",
    async send(world, bytes) {
      const job = await world.submit([], { open: true });
      const body = `${"1".repeat(1 + (bytes % 2))}\n`.padEnd(bytes, "1\n");
      return world.call("PUT", `/v1/jobs/${job}/parts/0`, { body, type: ndjson });
    },
    refusal: /^too_large.*262144 bytes/,
  },
  {
    limit: "tasksPerJobMax",
    lowered: 10,
    async send(world, count) {
      const job = await world.submit([1], { open: true });
      const body = "1\n".repeat(count - 1);
      return world.call("PUT", `/v1/jobs/${job}/parts/1`, { body, type: ndjson });
    },
    refusal: /^too_large.*at most 10 tasks.*several jobs/,
  },
  {
    limit: "tokenQueuesMax",
    send: (world, count) =>
      world.post("/v1/tokens", {
        name: `app${count}`,
        role: "app",
        hash: String(count).padStart(64, "0"),
        queues: names(count, "q"),
      }),
    refusal: /^invalid.*queues.*at most 100/,
  },
];

describe("a master", () => {
  test.each(requests)("accepts $limit, and refuses one more", async (one) => {
    if (one.lowered) lower(one.limit, one.lowered);
    await using world = await ApiWorld.open();
    const accepted = await one.send(world, limits[one.limit]);
    expect(accepted.status, accepted.text).toBeLessThan(300);
    const { code, detail, hint } = (await one.send(world, limits[one.limit] + 1)).json;
    expect([code, detail, hint].join(" ")).toMatch(one.refusal);
  });

  test("refuses submits at refuseSubmitsAt, and stops work at stopDispatchAt", async () => {
    await using world = await ApiWorld.open();
    const at = async (share: number) => {
      world.usage.share = share;
      const { json } = await world.post("/v1/jobs", { spec: commandSpec, inputs: [1] });
      return [json["code"], stopsWork(world.usage)];
    };
    expect(await at(limits.refuseSubmitsAt - 0.001)).toEqual([undefined, false]);
    expect(await at(limits.refuseSubmitsAt)).toEqual(["journal_full", false]);
    expect(await at(limits.stopDispatchAt - 0.001)).toEqual(["journal_full", false]);
    expect(await at(limits.stopDispatchAt)).toEqual(["journal_full", true]);
  });

  test("declares a silent worker lost after lostAfterMs", async () => {
    await using world = await ApiWorld.open();
    await world.register();
    const stateAfter = async (ms: number) => {
      await world.pass(ms);
      return (await world.get("/v1/workers/w1")).json["state"];
    };
    expect([await stateAfter(limits.lostAfterMs - 500), await stateAfter(1_500)]).toEqual([
      "suspect",
      "lost",
    ]);
  });

  test("serves viewersMax event streams, each of viewerJobsMax jobs", async () => {
    lower("viewersMax", 2);
    await using world = await ApiWorld.open();
    const jobs = await Promise.all(
      names(limits.viewerJobsMax + 1, "").map(() => world.submit([1])),
    );
    const follow = async (count: number) => {
      const path = `/v1/events?topics=${jobs
        .slice(0, count)
        .map((id) => `job:${id}`)
        .join()}`;
      const headers = { authorization: `Bearer ${token}`, accept: "text/event-stream" };
      const call = request({ host: "127.0.0.1", port: world.port, path, headers, agent: false });
      onTestFinished(() => void call.destroy());
      call.on("error", () => {}).end();
      const [response] = (await once(call, "response")) as [IncomingMessage]; // As Node documents.
      return response.statusCode;
    };
    expect(await follow(limits.viewerJobsMax + 1)).toBe(400);
    expect(await follow(limits.viewerJobsMax)).toBe(200);
    expect([await follow(1), await follow(1)]).toEqual([200, 429]);
  });

  test("names queuesShownMax queues in its metrics, and counts the rest as other", async () => {
    await using world = await ApiWorld.open();
    const submit = (queue: string) => world.submit([1], {}, { queue });
    const shown = async () => new Set((await world.get("/metrics")).text.match(/queue="\w+"/g));
    await Promise.all(names(limits.queuesShownMax, "q").map(submit));
    const before = await shown();
    expect(before.size).toBe(limits.queuesShownMax);
    await submit("more");
    await world.pass(5_000);
    expect([...(await shown()).difference(before)]).toEqual(['queue="other"']);
  });

  test("names tasksShownMax tasks in its metrics, and counts the rest as other", () => {
    const registry = new Registry();
    const metrics = new NamedMetrics(registry, [1], "");
    const job = {
      kind: "enqueued",
      job: 1,
      count: 1,
      micros: 0,
      version: "",
      id: "",
      position: 0,
    } as const;
    const shownAfter = (tasks: string[]) => {
      for (const task of tasks) metrics.count({ ...job, task });
      return new Set(
        registry.text().match(/(?<=^skein_app_enqueued_total\{task=")\w+(?="\} 1$)/gm),
      );
    };
    const most = names(limits.tasksShownMax, "t");
    expect(shownAfter(most)).toEqual(new Set(most));
    expect(shownAfter(["more"])).toEqual(new Set([...most, "other"]));
  });

  test("closes a connection beyond masterConnectionsMax, and still serves the others", async () => {
    lower("masterConnectionsMax", 2);
    await using world = await ApiWorld.open();
    const call = head(
      "GET /v1/status HTTP/1.1",
      "host: localhost",
      `authorization: Bearer ${token}`,
    );
    const clients = [new RawClient(world.port, call), new RawClient(world.port, call)];
    for (const client of clients) await client.gets("HTTP/1.1 200 ");
    expect(await new RawClient(world.port).closed).toBe("");
    for (const client of clients) {
      client.received = "";
      client.send(call);
      await client.gets("HTTP/1.1 200 ");
    }
  });

  test("stores a blob in its database up to databaseBlobBytesMax, and a larger one only as a last resort", () => {
    // The choice of a place reads nothing else.
    const stores = { objects: { database: {} } } as Stores;
    const copies = storeCopies(stores, () => expect.unreachable());
    const most = limits.databaseBlobBytesMax;
    expect([copies?.takes(most), copies?.takes(most + 1)]).toEqual([true, false]);
    expect(copies?.takesAsLastResort(most + 1)).toBe(true);
  });
});

describe("the stored result of a finished job", () => {
  function finished(...blobs: number[]) {
    const cluster = dataCluster();
    for (const makes of blobs) cluster.end(cluster.read([[]]), 0, { makes });
    // Job n has made blob n.
    const isRetained = (job: number) => cluster.state.jobs.has(job) || cluster.state.kept.has(job);
    return { cluster, left: () => blobs.filter((blob) => isRetained(blob) && cluster.useOf(blob)) };
  }

  test("is retained for archiveMs", () => {
    const { cluster, left } = finished(1);
    for (let day = 0; day < 30; day++) cluster.wait((limits.archiveMs - 30) / 30);
    expect(left()).toEqual([1]);
    cluster.wait(60);
    expect(left()).toEqual([]);
  });

  test("is retained for resultsKeptMs although the disks are full", () => {
    const { cluster, left } = finished(1);
    const after = (ms: number) => {
      cluster.wait(ms);
      cluster.ask({ kind: "freeOldResults", bytes: 2 ** 40 });
      return left();
    };
    expect([after(limits.resultsKeptMs - 1), after(2)]).toEqual([[1], []]);
  });

  test.each([
    { blobs: [1, 2], expected: [1, 2] },
    { blobs: [1, 2, 3], expected: [2, 3] },
  ])("is freed only beyond keptJobsMax, oldest first: $blobs", ({ blobs, expected }) => {
    lower("keptJobsMax", 2);
    const { cluster, left } = finished(...blobs);
    for (let turn = 0; turn < 2; turn++) cluster.wait(limits.finishedMs + 1);
    expect(left()).toEqual(expected);
  });
});

test("a worker takes membersPerWorkerMax members of a gang, and leaves the rest to another", () => {
  const cluster = new Cluster();
  cluster.worker("a", { cpu: 1_000 }, { protocol: 99 });
  const gang = (tasks: number) =>
    cluster.submit({
      tasks,
      spec: { gang: true, needs: { ...plainSpec.needs, amounts: { cpu: 1 } } },
    });
  expect(cluster.letters(gang(limits.membersPerWorkerMax))).toMatch(/^a+$/);
  const larger = gang(limits.membersPerWorkerMax + 1);
  expect(cluster.letters(larger)).toMatch(/^r+$/);
  cluster.worker("b", { cpu: 1_000 }, { protocol: 99 });
  expect(cluster.letters(larger)).toMatch(/^a+$/);
});

test("a worker runs slotsPerCore attempts per core, and a further task waits", () => {
  lower("slotsLeast", 1);
  lower("slotsPerCore", 3);
  // The number of slots depends on no other option.
  const { slotsMax } = slotLimitsOf({} as WorkerOptions, { cpu: 1_000 });
  const cluster = new Cluster();
  cluster.worker("a", { cpu: 1_000 }, { slotsMax });
  const most = availableParallelism() * limits.slotsPerCore;
  const spec = { needs: { ...plainSpec.needs, amounts: { cpu: 1 } } };
  const job = cluster.submit({ tasks: most + 1, spec });
  expect(cluster.letters(job)).toBe(`${"a".repeat(most)}r`);
  expect(cluster.why(job, most)).toContain("--slots-max");
});

describe("services", () => {
  function deployed(room: number, change: Parameters<ServiceCluster["set"]>[0]) {
    const cluster = new ServiceCluster();
    cluster.host("a", room);
    cluster.serve(1);
    cluster.set(change);
    return cluster;
  }

  test("are limited to servicesMax, which does not keep one from being deployed again", () => {
    lower("servicesMax", 2);
    const cluster = deployed(16, {});
    expect(cluster.set({ code: command("v1") }, "second").ok).toBe(true);
    expect(cluster.set({ code: command("v1") }, "third")).toMatchObject({ code: "too_large" });
    expect(cluster.set({ code: command("v2") }, "second").ok).toBe(true);
  });

  test("refuse variables beyond versionBytesMax, and keep their version", () => {
    const cluster = deployed(16, { env: { A: "x".repeat(limits.versionBytesMax - 2_000) } });
    expect(cluster.set({ env: { B: "x".repeat(2_000) } })).toMatchObject({
      code: "too_large",
      message: expect.stringContaining("256 KiB"),
    });
    expect(cluster.service().record.next).toBe(2);
  });

  test("give up on a version after versionEndsMax exits", () => {
    const cluster = deployed(16, { code: command("v2") });
    for (let ends = 0; ends < limits.versionEndsMax; ends++) {
      expect(cluster.service().record.next).toBe(2);
      cluster.wait(1_000);
      cluster.settle();
      cluster.end(cluster.replica(2, 0), endReasons.exit.code);
    }
    expect(cluster.outcome(2)).toMatch(/^start_failed/);
  });

  test("let a version wait versionRoomMs for capacity", () => {
    const cluster = deployed(1, { needs: { amounts: { memory: 2 * 256_000 } } });
    cluster.wait(limits.versionRoomMs - 1);
    expect(cluster.service().record.next).toBe(2);
    cluster.wait(1);
    expect(cluster.outcome(2)).toMatch(/^start_failed/);
  });
});

describe("a gateway", () => {
  test.each([
    [0, 200, 2],
    [1, 502, 1],
  ])("with a body of resendBytesMax + %i responds %i after %i tries", async (more, ...expected) => {
    let tries = 0;
    const start = () =>
      httpReplica((incoming, response) => {
        incoming.resume().on("end", () => (++tries === 1 ? response.destroy() : response.end()));
      });
    const replicas = [(await start()).local, (await start()).local];
    const { port } = await gatewayFor([{ replicas }]);
    const body = Buffer.alloc(limits.resendBytesMax + more);
    expect([(await ask(port, { method: "PUT", body })).status, tries]).toEqual(expected);
  });

  test.each([
    [0, /^HTTP\/1.1 200 /],
    [1, /call_broken/],
  ])("with response headers of callHeadBytesMax + %i responds %s", async (more, expected) => {
    const fields = ["HTTP/1.1 200 OK", "content-length: 0"];
    const bytes = limits.callHeadBytesMax + more - head(...fields, "").length;
    const replica = await rawReplica((socket) =>
      socket.write(head(...fields, "a: ".padEnd(bytes, "x"))),
    );
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    const call = head("GET / HTTP/1.1", "host: localhost", "connection: close");
    expect(await new RawClient(port, call).closed).toMatch(expected);
  });

  test("closes a connection beyond gatewayConnectionsMax, and finishes the calls of the others", async () => {
    lower("gatewayConnectionsMax", 2);
    const held: (() => void)[] = [];
    const replica = await httpReplica((_, response) => held.push(() => response.end()));
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    const calls = [ask(port), ask(port)];
    await until(() => expect(held).toHaveLength(2));
    expect(await new RawClient(port).closed).toBe("");
    for (const respond of held) respond();
    expect(await Promise.all(calls)).toMatchObject([{ status: 200 }, { status: 200 }]);
  });
});

function lower(limit: Limit, value: number): void {
  const before = limits[limit];
  Object.assign(limits, { [limit]: value });
  onTestFinished(() => void Object.assign(limits, { [limit]: before }));
}

function names(count: number, prefix: string): string[] {
  return Array.from({ length: count }, (_, n) => `${prefix}${n}`);
}
