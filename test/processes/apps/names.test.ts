// Names that come from data pass through nginx, which parses and may rewrite each path.

import { spawnSync } from "node:child_process";
import { createWorker, defineTask } from "skein/worker";
import { expect, test } from "vitest";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { createProducer as overFetch } from "../../../src/producer/index.ts";
import { createProducer as overLink } from "../../../src/producer/node.ts";
import { startNginx } from "../../tools/link-front.ts";
import { ProcessCluster } from "../process-cluster.ts";
import { endProcess } from "../tools.ts";

const names = ["https://a.example//b/../c?d=%2F&e=1+2#f", '-"Müller", \\ ', "🧶".repeat(255)];

test.skipIf(spawnSync("nginx", ["-v"]).error)(
  "ids, keys and the names of schedules stay intact (needs nginx)",
  async () => {
    await using cluster = await ProcessCluster.start({ workers: 0 });
    const { token } = cluster;
    const [port = 0] = await freePorts(1);
    const nginx = await startNginx(cluster.dir, port, Number(new URL(cluster.url).port));
    await using _nginx = {
      [Symbol.asyncDispose]: () => endProcess(nginx, "SIGKILL"),
    };
    await using worker = createWorker({ app: "echo", url: cluster.url, token });
    const seen = new Set<string>();
    const run = (text: string) => void seen.add(text);
    await worker.handle(defineTask({ name: "note", run })).start();
    for (const create of [overFetch, overLink]) {
      const jobs = create({ url: `http://127.0.0.1:${port}`, token });
      for (const name of names) {
        seen.clear();
        const concurrency = { key: name.replace(" ", "\n"), hold: true };
        await jobs.enqueue("note", "once", { id: name, concurrency, reuseId: true });
        await jobs.job("note", name).result();
        expect(await jobs.job("note", name).view()).toMatchObject({ callerId: name });
        const set = await jobs.schedule(name, { every: "1s" }, "note", name, { concurrency });
        expect(set.name).toBe(name);
        await expect.poll(() => seen.has(name)).toBe(true);
        expect(await jobs.unschedule(name)).toBe(true);
      }
    }
  },
);
