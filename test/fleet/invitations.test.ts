/** `skein invite`, `join`, `leave` and `token` against real masters, with everything that can go wrong. */
import { cpSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { silentLog } from "../../src/lib/log.ts";
import { certificateFor, newKey } from "../../src/lib/tls/certificate.ts";
import { FileSpool, loadSpool } from "../../src/worker/reports/spool.ts";
import { Said } from "../faults/tools.ts";
import { hasEnded } from "../processes/tools.ts";
import { Desk, listeningCluster, relayTo } from "./desk.ts";
import { eventually } from "./fleet.ts";

describe("an invitation", () => {
  test("is not sent to a relay with its own certificate, even if Node is told to trust anybody", async () => {
    const [cluster, desk, key] = [await listeningCluster(), new Desk(), newKey()];
    const relay = await relayTo(cluster, { tls: { key, cert: certificateFor(key) } });
    const line = ["join", relay.address, await cluster.token("invite ana")];
    await desk.says(
      line.join(" "),
      7,
      /proxy is intercepting TLS. The token was not sent[^]*new key[^]*--via/,
    );
    const careless = new Said(line, { ...desk.env, NODE_TLS_REJECT_UNAUTHORIZED: "0" });
    expect(await careless.ended()).toBe(7);
    expect(relay.seen).toEqual({ text: "", connections: 2 });
    expect(desk.files()).toEqual([]);
  });

  test("is not sent to another cluster, and still works at its own", async () => {
    const [one, other, desk] = [await listeningCluster(), await listeningCluster(), new Desk()];
    const token = await one.token("invite ana");
    await desk.says(`join ${other.address} ${token} --debug`, 7, "It is a different cluster");
    await desk.says(`join http://${other.address} ${token}`, 7, "It is a different cluster");
    await desk.says(`join ${one.address} ${token}`, 0, "ana can now submit");
    expect(desk.files()).toEqual([`.config/skein/${one.address}.json`]);
    expect(statSync(join(desk.home, ...desk.files())).mode & 0o777).toBe(0o600);
  });

  test("is refused when it is late", async () => {
    const cluster = await listeningCluster();
    const line = await cluster.invite("ana --for 1ms");
    await expect.poll(() => cluster.client.tokens()).toEqual({ items: [] });
    await new Desk().says(line, 4, /This invitation expired at[^]*skein invite/);
  });

  test("works once, but its user may paste it again", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    const line = await cluster.invite("ana");
    await desk.says(line, 0);
    await new Desk().says(line, 4, /no uses left[^]*skein invite/);
    await desk.says(`${line} --as film`, 0, "SKEIN_URL=film");
    expect(desk.files()).toEqual([".config/skein/film.json"]);
    expect(await cluster.holders()).toEqual(["ana"]);
  });

  test("makes one token if `join` is killed before the answer, and run again", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    const [key, cert] = ["tls.key", "tls.pem"].map((name) =>
      readFileSync(join(cluster.desk.dataDir, name)),
    );
    const relay = await relayTo(cluster, { tls: { key, cert }, muteAt: /POST \/v1\/join/ });
    const token = await cluster.token("invite ana");
    const first = new Said(["join", relay.address, token], desk.env);
    onTestFinished(() => void first.child.kill("SIGKILL"));
    await eventually(async () => hasEnded(first.child) || (await cluster.holders()).length > 0);
    expect(hasEnded(first.child), first.stderr).toBe(false);
    await first.ended(0);
    const secret = readFileSync(join(desk.home, ...desk.files()), "utf8").trim();
    expect(relay.seen.text).not.toContain(secret);
    await desk.says(`join ${cluster.address} ${token}`, 0, "ana can now submit");
    expect(readFileSync(join(desk.home, ...desk.files()), "utf8")).toContain(secret);
    expect(await cluster.holders()).toEqual(["ana"]);
  });

  test("is not used up by a name that is taken on this machine", async () => {
    const [one, other, desk] = [await listeningCluster(), await listeningCluster(), new Desk()];
    await desk.says(`${await one.invite("ana")} --as film`, 0);
    await desk.says(`${await other.invite("ana")} --as film`, 5, /another cluster[^]*--as NAME/);
    await desk.says(`${await one.invite("ben")} --as film`, 5, "the token of ana");
    expect([await one.holders(), await other.holders()]).toEqual([["ana"], []]);
  });

  test("warns if a task could read the master's files", async () => {
    const cluster = await listeningCluster();
    const warns = async (line: string) =>
      (await cluster.desk.skein(line)).stderr.includes("can become an admin");
    expect(await warns("invite ana")).toBe(false);
    await new Desk().work(await cluster.invite());
    expect([await warns("invite ana"), await warns("invite vi --role viewer")]).toEqual([
      true,
      false,
    ]);
  });
});

describe("a joined worker", () => {
  test("goes on with `skein join`, and with its old line after the invitation is used up", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    const line = await cluster.invite("--uses 1");
    const first = await desk.work(`${line} --id w1 --cpus 1 --label zone=a`);
    expect(first.said).toMatch(/Again: +skein join$/m);
    await first.stop();
    await (await desk.work("join")).stop();
    await desk.says("join --id w2", 2, "valid only for that id");
    expect((await desk.work(line)).said).toContain("worker w1 joined");
    expect(await cluster.holders()).toEqual(["w1"]);
  });

  test("keeps its devices and --no-prepare, and bad devices do not use up the invitation", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    const line = await cluster.invite("--uses 1");
    await desk.says(`${line} --device gpu=0,0`, 2, "gpu");
    await (await desk.work(`${line} --device gpu=a,b --device key=k --no-prepare`)).stop();
    expect((await desk.work("join")).said).toContain("--no-prepare");
    const print = "printenv CUDA_VISIBLE_DEVICES SKEIN_DEVICES_KEY";
    await cluster.desk.says(`run -n --needs gpu=2 --needs key=1 -- ${print}`, 0, "a,b\nk\n");
  });

  test("has a clone that cannot end its token, and that joins again under another id", async () => {
    const [cluster, desk, clone] = [await listeningCluster(), new Desk(), new Desk()];
    const line = await cluster.invite();
    await (await desk.work(`${line} --id w1`)).stop();
    cpSync(desk.dataDir, clone.dataDir, { recursive: true });
    await desk.work("join");
    await clone.says("leave", 5, "This directory is a copy");
    await new Desk().says(
      `${line} --id w1`,
      5,
      /A worker named w1 is already connected[^]*--id NAME/,
    );
    await desk.says(`${line} --id w2`, 5, /w1 is running[^]*--data DIR/);
    await clone.work(`${line} --id w2`);
    expect(await cluster.holders()).toEqual(["w1", "w2"]);
  });

  test("gets a name of its own beside another of its machine, also if that one is stopped", async () => {
    const [cluster, desk, otherUser] = [await listeningCluster(), new Desk(), new Desk()];
    const line = await cluster.invite();
    const first = await desk.work(line);
    const second = await otherUser.work(line);
    expect(second.said).toMatch(
      /The name (\S+) is taken, so this worker is (\1-\w+)\.[^]*\2 joined/,
    );
    await first.stop();
    await desk.work(`${line} --data ${desk.home}/third`);
    expect(new Set(await cluster.holders()).size).toBe(3);
  });

  test("has its own token on each host of a shared home, even if they join at the same moment", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    const line = await cluster.invite();
    const ids = ["w1", "w2", "w3"];
    const on = (id: string) => ({ SKEIN_HOSTNAME: `host-of-${id}` });
    const all = await Promise.all(ids.map((id) => desk.work(`${line} --id ${id}`, on(id))));
    await Promise.all(all.map(({ stop }) => stop()));
    expect((await desk.skein("leave", on("w4"))).stderr).toContain("Other hosts have joined");
    expect((await desk.skein("leave", on("w2"))).stderr).toContain("w2 has left");
    for (const id of ["w1", "w3"])
      expect((await desk.work("join", on(id))).said).toContain(`worker ${id} joined`);
    expect((await cluster.holders()).toSorted()).toEqual(["w1", "w3"]);
  });

  test("continues under a new host name with a line whose invitation is used up", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    const line = await cluster.invite("--uses 1");
    await (await desk.work(`${line} --id w1`, { SKEIN_HOSTNAME: "old" })).stop();
    const { said } = await desk.work(line, { SKEIN_HOSTNAME: "new" });
    expect(said).toMatch(/which last ran on old[^]*worker w1 joined/);
  });

  test("must leave one cluster before its directory serves another", async () => {
    const [one, other, desk] = [await listeningCluster(), await listeningCluster(), new Desk()];
    await (await desk.work(await one.invite())).stop();
    const line = await other.invite("--uses 1");
    await desk.says(line, 5, /another cluster[^]*skein leave/);
    await desk.says(`join ${other.address}`, 7, "It is a different cluster");
    await desk.says("leave", 0, "The token is revoked");
    await desk.work(line);
    expect(await one.holders()).toEqual([]);
  });

  test("can use the directory of an earlier local cluster, unless results are waiting in it", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    await (await listeningCluster({ listen: undefined }, desk)).stop();
    const journal = () => readFileSync(join(desk.dataDir, "journal.db"), "base64");
    const before = journal();
    await leaveOutcome(join(desk.dataDir, "workers", "w1"));
    const line = await cluster.invite("--uses 1");
    await desk.says(`${line} --id w1`, 5, "results that another cluster has not received");
    await desk.work(`${line} --id w2`);
    expect(journal()).toBe(before);
    expect(desk.files()).toContain("skein/workers/w1/spool.skein");
  });

  test("joins again with a new line after the cluster got a new key, and keeps its options", async () => {
    const [old, desk] = [await listeningCluster(), new Desk()];
    await (await desk.work(`${await old.invite()} --label zone=b`)).stop();
    await old.stop();
    const renewed = await listeningCluster({ newKey: true }, old.desk);
    await desk.work(`${await renewed.invite()} --id w1`);
    expect(await renewed.holders()).toEqual(["w1"]);
    expect(await renewed.client.worker("w1")).toMatchObject({ labels: { zone: "b" } });
  });
});

describe("a person", () => {
  test("who lost a token gets a new one, and the old one is refused", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    await desk.says(`${await cluster.invite("ana")} --as film`, 0);
    await cluster.desk.says("token revoke ana", 0);
    await desk.says("status", 4, /revoked this token at/);
    await desk.says(await cluster.invite("ana"), 0, "SKEIN_URL=film");
    await desk.says("job list", 0);
    await desk.says("worker drain w1", 4, "ana is a submitter; only an operator");
  });

  test("who leaves the team leaves jobs and tokens behind, which are listed", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    await desk.says(await cluster.invite("ana --role admin"), 0);
    await desk.says("token create nightly", 0);
    const job = (await desk.skein("run --detach -- true")).stdout.slice(0, 8);
    await cluster.desk.says(
      "token revoke ana",
      0,
      new RegExp(`1 job owned by ana[^]*${job}[^]*nightly`),
    );
    await cluster.desk.says("job list --filter by:ana", 0, job);
    await cluster.desk.says("token list --all", 0, /ana +admin +token.*revoked by/);
    await desk.says("leave", 0);
    expect(desk.files()).toEqual([]);
  });

  test("leaves on one machine, and stays on the other", async () => {
    const [cluster, one, other] = [await listeningCluster(), new Desk(), new Desk()];
    const line = await cluster.invite("ana --uses 2");
    for (const desk of [one, other]) await desk.says(line, 0);
    await one.says("leave", 0);
    await other.says("job list", 0);
    expect(await cluster.holders()).toEqual(["ana"]);
  });

  test("needs --force to leave a cluster that does not answer", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    await desk.says(await cluster.invite("ana"), 0);
    await cluster.stop();
    await desk.says("leave", 7, /No master is reachable[^]*--force/);
    await desk.says("leave --force", 0, /but not revoked[^]*skein token revoke ana/);
    expect(desk.files()).toEqual([]);
  });
});

describe("a program's token", () => {
  test("is stored as it is by `skein join`", async () => {
    const [cluster, desk] = [await listeningCluster(), new Desk()];
    const token = await cluster.token("token create board --role viewer --for 90d");
    await desk.says(`join ${cluster.address} ${token}`, 0, "board can now watch");
    await desk.says("job list", 0);
    await cluster.desk.says("token list", 0, /board +viewer/);
  });

  test("works on loopback in a cluster that does not listen", async () => {
    const cluster = await listeningCluster({ listen: undefined });
    const { url, token } = JSON.parse((await cluster.desk.skein("token create ci --json")).stdout);
    expect(
      await new Desk().skein("job list", { SKEIN_URL: url, SKEIN_TOKEN: token }),
    ).toMatchObject({ code: 0 });
  });

  test("goes through a proxy with --via, but only if Node trusts the proxy", async () => {
    const [cluster, desk, key] = [await listeningCluster(), new Desk(), newKey()];
    const cert = certificateFor(key, "localhost");
    const proxy = await relayTo(cluster, { tls: { key, cert } });
    const SKEIN_URL = `https://localhost:${proxy.port}`;
    const SKEIN_TOKEN = await cluster.token(`token create ci --via ${SKEIN_URL}`);
    const env = { ...desk.env, SKEIN_URL, SKEIN_TOKEN };
    expect((await desk.skein("job list", env)).stderr).toContain("NODE_EXTRA_CA_CERTS");
    expect(proxy.seen.text).toBe("");
    const NODE_EXTRA_CA_CERTS = join(desk.home, "company.pem");
    writeFileSync(NODE_EXTRA_CA_CERTS, cert);
    expect(await new Said(["job", "list"], { ...env, NODE_EXTRA_CA_CERTS }).ended()).toBe(0);
    expect(proxy.seen.text).toContain(SKEIN_TOKEN);
  });

  test.each([
    "status --url $",
    "token revoke $",
    "invite $",
    "leave $",
    "$",
    "join a --id $",
    "job get $",
  ])("is not shown when it is misplaced, as in `skein %s`", async (line) => {
    const secret = "Zq7".repeat(14);
    const { code, stderr } = await new Desk().skein(
      `${line.replace("$", `skn_${secret}A`)} --debug`,
    );
    expect(stderr.toLowerCase()).not.toContain("zq7");
    expect([2, 3]).toContain(code);
  });
});

/** Writes a spool with a report that its own cluster has not recorded. */
async function leaveOutcome(folder: string): Promise<void> {
  mkdirSync(folder, { recursive: true });
  const [file, log] = [join(folder, "spool.skein"), silentLog];
  const origin = { incarnation: "aa", journalId: () => "earlier", position: () => null };
  await using spool = await FileSpool.open({
    file,
    log,
    found: await loadSpool(file, log),
    ...origin,
  });
  spool.append([
    { kind: "report", n: 1, blocks: [{ job: 1, bytes: new Uint8Array(9) }], returned: [] },
  ]);
}
