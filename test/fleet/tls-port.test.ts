import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { createLog } from "../../src/lib/log.ts";
import { fingerprintOf, newKey } from "../../src/lib/tls/certificate.ts";
import { listening, newFolder, patient } from "../../src/master/listening.fixture.ts";
import { OwnCertificate } from "../../src/lib/port/own-certificate.ts";
import { Said } from "../faults/tools.ts";
import { unpackData } from "../released/releases.ts";

test("over TLS, a foreign Host or Origin, a cookie alone and a form open nothing", async () => {
  const { call, url, shows } = await listening(newFolder());
  await shows("/v1/status", /"leads":true/);
  const { code } = (await call("/v1/login-codes", { body: {} })).json;
  const login = await call("/v1/login", { body: { code } });
  const [cookie] = String(login.headers["set-cookie"]).split(";");
  const session = { authorization: undefined, cookie, "skein-page": String(login.json["key"]) };
  const answer = async (headers: object, more = {}) => {
    const { json } = await call("/v1/jobs", { headers: { ...session, ...headers }, ...more });
    return json["code"] ?? json["items"];
  };
  const host = "rebound.invalid";
  const form = { "content-type": "application/x-www-form-urlencoded" };
  expect(await answer({ host, cookie: undefined })).toBe("unauthorized");
  expect(await answer({ host }, { at: url })).toBe("wrong_host");
  expect(await answer({ origin: "https://other.invalid" })).toBe("forbidden_origin");
  expect(await answer({ "skein-page": undefined })).toBe("unauthorized");
  expect(await answer(form, { body: "a=1" })).toBe("unsupported_media");
  expect(await answer({ "sec-fetch-site": "cross-site" }, { body: {} })).toBe("forbidden_origin");
  expect(await answer({})).toEqual([]);
});

test("curl reaches the master with its fingerprint, and with no other", async () => {
  const { call, address } = await listening(newFolder());
  const curl = (fingerprint: unknown) => {
    const pinned = ["-sk", "--pinnedpubkey", `sha256//${String(fingerprint)}`];
    return promisify(execFile)("curl", [...pinned, "--noproxy", "*", `${address}/livez`]);
  };
  expect((await curl((await call("/v1/whoami")).json["fingerprint"])).stdout).toBe("alive\n");
  await expect(curl(fingerprintOf(newKey()).toString("base64"))).rejects.toMatchObject({
    code: 90,
  });
});

function ownCertificate(algorithm = "ec -pkeyopt ec_paramgen_curve:P-384") {
  const cwd = newFolder();
  const words = `req -x509 -newkey ${algorithm} -nodes -days 2 -subj /CN=skein.test -keyout key -out cert`;
  execFileSync("openssl", words.split(" "), { cwd, stdio: "ignore" });
  const certFile = join(cwd, "cert");
  return { certFile, keyFile: join(cwd, "key"), ca: readFileSync(certFile, "utf8") };
}

function errorLog() {
  const lines: string[] = [];
  return { lines, log: createLog({ level: "error", write: (line) => void lines.push(line) }) };
}

test("browsers get the operator's certificate, also a renewed one, and tokens the cluster's", async () => {
  const [first, second] = [ownCertificate("rsa:2048"), ownCertificate()];
  const { lines, log } = errorLog();
  const { call, url } = await listening(newFolder(), { ...first, log });
  const visit = async ({ ca }: { ca: string }, servername = "skein.test") => {
    const place = { host: "127.0.0.1", port: Number(new URL(url).port) };
    const socket = connect({ ...place, ca, servername, checkServerIdentity: () => undefined });
    await once(socket, "secureConnect");
    socket.destroy();
  };
  const byPin = () => call("/v1/whoami", { headers: { connection: "close" } });
  await visit(first);
  await visit(first, ""); // A browser sends no name to an IP address.
  expect(await byPin()).toMatchObject({ status: 200 });

  copyFileSync(second.certFile, first.certFile);
  await expect
    .poll(() => lines.join(), patient)
    .toMatch(/keeping the previous certificate.*does not match/);
  await visit(first);
  copyFileSync(second.keyFile, first.keyFile);
  await vi.waitFor(() => visit(second), patient);
  expect(await byPin()).toMatchObject({ status: 200 });
});

test("unusable certificate files are named, and an expired one is reported once", async () => {
  const [good, other] = [ownCertificate(), ownCertificate()];
  const { lines, log } = errorLog();
  const open = (files: object) => OwnCertificate.open({ ...good, ...files }, log);
  await expect(open({ certFile: `${good.certFile}.x` })).rejects.toThrow(/x cannot be read/);
  await expect(open({ certFile: good.keyFile })).rejects.toThrow(/key contains no certificate/);
  await expect(open({ keyFile: good.certFile })).rejects.toThrow(
    /cert contains no unencrypted private key/,
  );
  await expect(open({ keyFile: other.keyFile })).rejects.toThrow(/does not match/);
  await expect(open({ keyFile: newKey() })).rejects.toThrow(/^The --key file you specified/);
  const certificate = await open({});
  expect(lines).toEqual([]);
  vi.setSystemTime(Date.now() + 3 * 86_400_000);
  onTestFinished(() => void vi.useRealTimers());
  await certificate.poll();
  await certificate.poll();
  expect(lines).toEqual([expect.stringMatching(/has expired.*Renew it/)]);
});

function started(args: readonly string[], cli?: string): Said {
  const said = new Said(args, {}, "ignore", [], cli === undefined ? undefined : [cli]);
  onTestFinished(async () => void (await said.ended(0)));
  return said;
}

test("a standby that slept through --new-key stops, and says why", async () => {
  const [dir, other] = [newFolder(), newFolder()];
  const first = await listening(dir);
  await first.shows("/v1/events", /cluster.keyed/);
  for (const name of ["token", "tls.key"]) copyFileSync(join(dir, name), join(other, name));
  const place = ["--data", other, "--id", "m2", "--journal", `sqlite:${join(dir, "journal.db")}`];
  const standby = started(["master", ...place, "--listen", "127.0.0.1", "--port", "0"]);
  await first.shows("/v1/masters", /"id":"m2"/);
  standby.child.kill("SIGSTOP");
  await first.stop();
  await listening(dir, { newKey: true });
  standby.child.kill("SIGCONT");
  expect(await standby.ended()).toBe(70);
  expect(standby.stderr).toMatch(/the cluster's key has changed.*Copy tls.key and token/);
});

test("a directory of 0.1.0 gets a key when its master first listens", async () => {
  const leader = await listening(unpackData("0.1.0", newFolder()));
  await leader.shows("/v1/events?limit=1000", /cluster.keyed/);
  await leader.shows("/v1/queues", /night/);
});
