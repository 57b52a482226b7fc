/** An S3 server of a test's own. SeaweedFS listens only on loopback, and dials nothing but its own ports. */
import { spawn, type ChildProcess } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { endProcess, hasEnded, until } from "../processes/tools.ts";
import { findConda } from "./find-conda.ts";

export const weed = findConda("weed", "seaweedfs");

/** The variables that open the bucket. Tests search output for the secret. */
export const bucketKeys = {
  SKEIN_STORE_ACCESS_KEY: "test-writer",
  SKEIN_STORE_SECRET_KEY: "key-never-shown-3z",
};
export const readOnlyKeys = { ...bucketKeys, SKEIN_STORE_ACCESS_KEY: "test-reader" };

const parts = ["s3", "master", "volume", "filer"];
const portNames = parts.flatMap((part) => [`${part}.port`, `${part}.port.grpc`]);

export class Seaweed implements AsyncDisposable {
  readonly bucket = "skein";
  /** The end of what the server has logged. */
  log = "";
  readonly #folder: string;
  readonly #ports: readonly number[];
  #server: ChildProcess | undefined;
  #prefixes = 0;

  private constructor(folder: string, ports: readonly number[]) {
    this.#folder = folder;
    this.#ports = ports;
  }

  static async start(): Promise<Seaweed> {
    const folder = await mkdtemp(join(tmpdir(), "skein-seaweed-"));
    const seaweed = new Seaweed(folder, await freePorts(portNames.length));
    const identities = [identity(bucketKeys, "Admin"), identity(readOnlyKeys, "Read", "List")];
    try {
      await writeFile(join(folder, "s3.json"), JSON.stringify({ identities }));
      await seaweed.#run();
      return seaweed;
    } catch (error) {
      await seaweed[Symbol.asyncDispose]();
      throw error;
    }
  }

  get port(): number {
    return this.#ports[0] ?? 0;
  }

  get pid(): number | undefined {
    return this.#server?.pid;
  }

  /** The URL for `--store`, by default with a prefix that no earlier call named. `port` names a proxy. */
  storeUrl({ prefix = `test-${++this.#prefixes}`, port = this.port } = {}): string {
    return `s3://${this.bucket}/${prefix}?endpoint=http://127.0.0.1:${port}`;
  }

  /** Sends a signed request. The path is below the bucket, such as "/key" or "?uploads". */
  async request(method: string, path: string, body: string | null = null) {
    const client = new AwsClient({
      accessKeyId: bucketKeys.SKEIN_STORE_ACCESS_KEY,
      secretAccessKey: bucketKeys.SKEIN_STORE_SECRET_KEY,
      service: "s3",
      retries: 0,
    });
    const url = `http://127.0.0.1:${this.port}/${this.bucket}${path}`;
    const response = await client.fetch(url, { method, body });
    return { ok: response.ok, text: await response.text() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#server) await endProcess(this.#server, "SIGKILL");
    await rm(this.#folder, { recursive: true, force: true });
    // No option moves these sockets.
    for (const [i, part] of parts.entries()) {
      await rm(`/tmp/seaweedfs-${part}-grpc-${this.#ports[2 * i + 1]}.sock`, { force: true });
    }
  }

  async #run(): Promise<void> {
    const cwd = this.#folder;
    const args = [
      "-logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1",
      "-master.telemetry=false -master.peers=none",
      "-volume.max=64 -volume.minFreeSpace=0 -filer.localSocket=filer.sock",
      "-s3 -s3.config=s3.json -s3.iam=false -s3.port.iceberg=0 -s3.localSocket=s3.sock",
      ...portNames.map((name, i) => `-${name}=${this.#ports[i]}`),
    ].flatMap((line) => line.split(" "));
    // The user's own settings, keys and proxies stay out. The mark of the test run stays in.
    // A second volume would make writes wait until the server is 15 s old.
    const env = {
      WEED_MASTER_VOLUME_GROWTH_COPY_1: "1",
      TEST_RUN: process.env["TEST_RUN"],
      HOME: cwd,
      TMPDIR: cwd,
    };
    const server = spawn(weed.path ?? "weed", args, {
      cwd,
      env,
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.#server = server;
    server.stderr.on(
      "data",
      (text: Buffer) => (this.log = (this.log + String(text)).slice(-20_000)),
    );
    for (const [path, body] of [
      ["", null],
      ["/ready", "yes"],
    ] as const) {
      await until(async () => {
        if (hasEnded(server)) throw new Error(`SeaweedFS did not start: ${this.log}`);
        return (await this.request("PUT", path, body).catch(() => undefined))?.ok === true;
      });
    }
  }
}

function identity(keys: typeof bucketKeys, ...actions: string[]) {
  const { SKEIN_STORE_ACCESS_KEY: accessKey, SKEIN_STORE_SECRET_KEY: secretKey } = keys;
  return { name: accessKey, credentials: [{ accessKey, secretKey }], actions };
}
