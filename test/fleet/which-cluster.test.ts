/** Which cluster a command or a program talks to, and by which address. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { addressFile } from "../../src/locations/master-addresses.ts";
import { connect } from "../../src/sdk/index.ts";
import { Desk, listeningCluster, relayTo } from "./desk.ts";

async function joinedAsFilm() {
  const [film, desk] = [await listeningCluster(), new Desk()];
  await desk.says(`${await film.invite("ana")} --as film`, 0);
  return { film, desk, file: join(desk.home, ".config/skein/film.json") };
}

test("with two joined clusters a command asks for --url, which takes a name or an address", async () => {
  const { film, desk } = await joinedAsFilm();
  const lab = await listeningCluster();
  await desk.says(`${await lab.invite("ana")} --as lab`, 0, "skein status --url lab");
  await desk.says("status", 2, /film, lab[^]*--url/);
  await desk.says("leave", 2, "`skein leave film` or `skein leave lab`");
  await desk.says("status --json --url film", 0, film.id);
  await desk.says(`status --json --url ${lab.address}`, 0, lab.id);
  await desk.says(
    "status --url flim",
    4,
    "not one of the clusters that this machine has joined: film, lab",
  );
  await desk.says("__complete -- status --url f", 0, /^film\t.*\n$/);
  const mixed = { SKEIN_URL: "film", SKEIN_TOKEN: await lab.token("token create ci") };
  expect((await desk.skein("status", mixed)).stderr).toContain("It is a different cluster");
  await desk.says("leave lab", 0);
  await desk.says("status --json", 0, film.id);
});

test("a master that runs here comes first, and its token never goes to the joined cluster", async () => {
  const { film, desk } = await joinedAsFilm();
  const local = await listeningCluster({ listen: undefined }, desk);
  await desk.says("status --json", 0, local.id);
  for (const url of ["film", film.address, film.master.url]) {
    await desk.says(`status --json --url ${url}`, 0, film.id);
    const env = { SKEIN_URL: url, SKEIN_TOKEN: local.master.token };
    expect((await desk.skein("status --json", env)).stdout).toContain(film.id);
  }
});

test("the address file of a killed master is passed over, even if its port now leads to the joined cluster", async () => {
  const { film, desk } = await joinedAsFilm();
  const local = await listeningCluster({ listen: undefined }, desk);
  await local.stop();
  const file = addressFile(desk.dataDir, "m1");
  mkdirSync(dirname(file), { recursive: true });
  for (const url of [local.master.url, film.master.url]) {
    writeFileSync(file, url);
    await desk.says("status --json", 0, film.id);
  }
});

test("a master that came later is remembered, and is used when the first one is gone", async () => {
  const { film, desk, file } = await joinedAsFilm();
  const second = await listeningCluster({ id: "m2" }, film.desk);
  const remembered = () => desk.skein("job list").then(() => readFileSync(file, "utf8"));
  await expect.poll(remembered).toContain(second.address);
  await film.stop();
  await desk.says("run --detach -- true", 0);
});

test("another cluster among the addresses does not stop a command or a program", async () => {
  const [one, other] = [await listeningCluster(), await listeningCluster()];
  const [url, token] = [`${other.address},${one.address}`, await one.token("token create ci")];
  const { stdout } = await new Desk().skein("status --json", {
    SKEIN_URL: url,
    SKEIN_TOKEN: token,
  });
  expect(stdout).toContain(one.id);
  await using skein = await connect({ url, token });
  expect(await skein.client.whoami()).toMatchObject({ name: "ci" });
  await expect(connect({ url: other.address, token })).rejects.toMatchObject({
    code: "other_cluster",
  });
  await expect(connect({ url, token: token.slice(0, -3) })).rejects.toThrow("token is malformed");
});

test("a forwarded port keeps working when the master's own address is unreachable", async () => {
  const [cluster, desk] = [await listeningCluster(), new Desk()];
  const tunnel = await relayTo(cluster);
  const token = await cluster.token("token create ci");
  await desk.says(`join ${tunnel.address} ${token}`, 0);
  await using skein = await connect({ url: tunnel.address, token });
  // The client knows the master's first address. The master returns on a port that only the tunnel knows.
  await cluster.stop();
  await expect(skein.client.jobs({}, { retryMs: 0 })).rejects.toMatchObject({
    code: "unreachable",
  });
  cluster.address = (await listeningCluster({}, cluster.desk)).address;
  await desk.says("run --detach -- true", 0);
  expect(await skein.client.jobs()).toMatchObject({ total: 1 });
});

test("a command's requests share one connection after the first contact", async () => {
  const cluster = await listeningCluster();
  const tunnel = await relayTo(cluster);
  const SKEIN_TOKEN = await cluster.token("token create boss --role admin");
  const ran = await new Desk().skein("invite", { SKEIN_URL: tunnel.address, SKEIN_TOKEN });
  expect([ran.code, tunnel.seen.connections]).toEqual([0, 2]);
});

test("a joined file may have a byte order mark and CRLF, and a damaged one is named but not quoted", async () => {
  const { film, desk, file } = await joinedAsFilm();
  const text = readFileSync(file, "utf8");
  writeFileSync(file, `\uFEFF${text.replaceAll("\n", "\r\n")}`);
  await desk.says("job list", 0);
  for (const damaged of [
    "",
    "null",
    text.slice(0, -9),
    text.replace('"skn_', "skn_"),
    text.replace("https", ""),
  ]) {
    writeFileSync(file, damaged);
    await desk.says("job list --debug", 2, /film.json is corrupt[^]*skein invite/);
  }
  await desk.says(`${await film.invite("ana")} --as film`, 0);
  await desk.says("job list", 0);
});

test("a token that was split before a dash is not quoted as an unknown option", async () => {
  const { stderr } = await new Desk().skein("join 127.0.0.1:1 skn_first -secondHalf");
  expect(stderr).toContain("not copied correctly");
  expect(stderr).not.toContain("secondHalf");
});
