// Every async iterator of the clients closes its connection when it is cancelled, even while it waits for data.

import { Readable } from "node:stream";
import { ReadableStream } from "node:stream/web";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { FakeMaster } from "../src/client/fake-master.fixture.ts";
import { createClient } from "../src/client/index.ts";
import { namedCalls } from "../src/client/named/named-calls.ts";
import { namedJobsOf } from "../src/client/named/over-client.ts";
import { createProducer } from "../src/producer/index.ts";
import { SkeinError } from "../src/protocol/errors.ts";
import { filesOf } from "../src/sdk/data/files.ts";
import { JobHandle } from "../src/sdk/job-handle.ts";
import { lazyProxy } from "../src/worker/slots/common/lazy-proxy.ts";

type Items = AsyncGenerator<unknown, void, undefined>;

let master: FakeMaster;
beforeEach(async () => void (master = await new FakeMaster().start()));
afterEach(() => master[Symbol.asyncDispose]());

const id = "0123456789abcdef";
const acme = { tenant: "acme" };
const client = () => createClient({ masters: [master.url], token: "secret" });
const job = () => new JobHandle(client(), id);
const named = () => createProducer({ url: master.url, token: "secret" }).job("chat", "7");

const readers: Record<string, () => Items> = {
  "a producer's stream": () => named().stream(),
  "a producer's follow": () => createProducer({ url: master.url, token: "secret" }).follow(acme),
  "follow through a connection": () =>
    createProducer({ skein: { [namedCalls]: namedJobsOf(client()) } }).follow(acme),
  "client.followJobs": () => client().followJobs(acme),
  "a stream of ctx.skein": () =>
    lazyProxy<{ stream(): Items }>({}, { stream: true }, (act) =>
      Promise.resolve(act(job())),
    ).stream(),
  "job.stream": () => job().stream(),
  "job.outcomes": () => job().outcomes(),
  "job.resultsInOrder": () => job().resultsInOrder(),
  "job.progress": () => job().progress(),
  "job.logs": () => job().logs(0, { follow: true }),
  "client.namedStream": () => client().namedStream("chat", "7"),
  "client.outcomes": () => client().outcomes(id),
  "client.results": () => client().results(id),
  "client.events": () => client().events(),
  "client.payloadStream": () => client().payloadStream(id),
  "client.waitJobs": () => client().waitJobs({ jobs: [id] }),
  "a file": () =>
    filesOf(client())({ hash: id, size: 9, encoding: "bytes", name: "a" })
      .slice(1)
      [Symbol.asyncIterator](),
};

/** Each begins a read, and returns the function that cancels it. */
const ways: Record<string, (items: Items) => () => unknown> = {
  return(items) {
    const next = items.next();
    return async () =>
      expect(await Promise.all([next, items.return()])).toEqual([{ done: true }, { done: true }]);
  },
  ReadableStream(items) {
    const reader = ReadableStream.from(items).getReader();
    const next = reader.read();
    return () => Promise.all([next, reader.cancel()]);
  },
  Readable(items) {
    const readable = Readable.from(items);
    const all = readable.toArray();
    return () => {
      readable.destroy(new Error("enough"));
      return expect(all).rejects.toThrow("enough");
    };
  },
};

describe.each(Object.entries(ways))("a cancel through %s", (_way, begin) => {
  test.each(Object.entries(readers))("closes the idle connection of %s", async (_name, open) => {
    let connections = 0;
    master.hooks.push((_seen, response) => {
      connections++;
      response.on("close", () => connections--);
      response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
      return true;
    });
    const cancel = begin(open());
    await expect.poll(() => connections, { interval: 5 }).toBeGreaterThan(0);
    await cancel();
    await expect.poll(() => connections, { interval: 5 }).toBe(0);
  });

  test.each([named, job])("ends the backoff of a reader (%#)", async (handle) => {
    master.refuse(/stream/, new SkeinError("overloaded", "Busy.", { retryAfter: 20 }), Infinity);
    const cancel = begin(handle().stream());
    await expect.poll(() => master.seen.length, { interval: 5 }).toBeGreaterThan(0);
    await cancel();
  });
});
