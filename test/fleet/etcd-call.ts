/** Runs inside a host in place of etcdctl, and retries one action until etcd has done it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import protobuf from "protobufjs";
import { EtcdConnection } from "../../src/journal/etcd/connection.ts";
import { methods, range, statusAnswer } from "../../src/journal/etcd/messages.ts";
import { bytesField, numberField } from "../../src/journal/etcd/protobuf.fixture.ts";
import { systemClock as clock } from "../../src/lib/clock.ts";

const [etc = "", action, target] = process.argv.slice(2);
const file = (name: string) => readFileSync(join(etc, name));
const tls = { ca: file("ca.pem"), cert: file("client.pem"), key: file("client.key") };

async function call(method: string, message: Uint8Array = Buffer.alloc(0), at = "127.0.0.1") {
  const connection = new EtcdConnection({ endpoint: `https://${at}:2379`, tls, clock });
  return connection
    .call(method, message, { limitMs: 3_000 })
    .finally(() => connection.destroy(new Error("done")));
}

async function act(): Promise<void> {
  // A linearizable read succeeds only if this member has a leader and has caught up.
  await call(methods.range, range({ key: "any" }));
  const status = statusAnswer(await call(methods.status));
  const members = membersOf(await call(methods.members));
  const leader = members.find(({ id }) => id.toString(16) === status.leader)?.address;
  if (action === "leader") console.log(leader);
  else if (action === "lead") {
    const own = numberField(1, BigInt(`0x${status.header.memberId}`));
    await call("/etcdserverpb.Maintenance/MoveLeader", own, leader);
  } else {
    const old = members.find(({ address }) => address === target);
    if (old) await call("/etcdserverpb.Cluster/MemberRemove", numberField(1, old.id));
    await call("/etcdserverpb.Cluster/MemberAdd", bytesField(1, `https://${target}:2380`));
  }
}

function membersOf(response: Buffer) {
  const { root } = protobuf.parse(`syntax = "proto3";
    message Member { uint64 id = 1; repeated string urls = 3; }
    message List { repeated Member members = 2; }`);
  const type = root.lookupType("List");
  const listed: { id: bigint; urls: [string] }[] = type.toObject(type.decode(response), {
    longs: BigInt,
  })["members"];
  return listed.map(({ id, urls: [url] }) => ({ id, address: new URL(url).hostname }));
}

for (;;) {
  try {
    await act();
    process.exit(0);
  } catch (error) {
    console.error(String(error));
    await sleep(200);
  }
}
