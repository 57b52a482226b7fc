import { expect, it } from "vitest";
import { systemClock } from "../../lib/clock.ts";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import type { EtcdClient } from "./client.ts";
import { clientOf, etcdLike, healthy } from "./etcd-like.fixture.ts";
import { FileWatch } from "./file-watch.ts";
import type { Status } from "./messages.ts";
import { bytesField, numberField } from "./protobuf.fixture.ts";

it("tells when etcd's file nears its quota, counting free pages, and how to make it smaller", async () => {
  let file = 50;
  let alarm = "";
  const { port } = await etcdLike(() =>
    Buffer.concat([
      healthy,
      numberField(3, file),
      numberField(9, 10),
      ...(alarm ? [bytesField(8, alarm)] : []),
    ]),
  );
  const client = clientOf(port);
  const watch = new FileWatch(client, systemClock);
  const poll = async () => watch.poll(await client.status(), 100);
  await poll();
  expect(watch.warnings).toEqual([]);
  file = 85;
  await poll();
  expect(watch.warnings).toMatchObject([
    { kind: "file_full", todo: `Defragment now: etcdctl --endpoints=127.0.0.1:${port} defrag` },
  ]);
  expect(watch.warnings[0]?.text).toContain("85 %");
  alarm = "memberID:1 alarm:NOSPACE";
  await poll();
  expect(watch.warnings[0]?.todo).toContain("alarm disarm");
  [file, alarm] = [10, ""];
  await poll();
  expect(watch.warnings).toEqual([]);
});

it("names a member that has missed two polls, until it answers again", async () => {
  const status = { errors: [], bytes: 1, leader: "1" } as unknown as Status; // It reads no more.
  let answering = ["a"];
  const statusOfAll = async () => answering.map((endpoint) => ({ endpoint, status }));
  const client = { config: { endpoints: ["a", "b"] }, statusOfAll } as unknown as EtcdClient;
  const clock = new HandClock();
  const watch = new FileWatch(client, clock);
  const silent = async () => {
    clock.pass(5_000);
    await watch.poll(status, 100);
    return watch.silent;
  };
  expect([await silent(), await silent()]).toEqual([[], ["b"]]);
  answering = ["a", "b"];
  expect(await silent()).toEqual([]);
});
