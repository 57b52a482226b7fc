/** Masters, relays and users' machines in the test's own process, with TLS on loopback. */
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { expect, onTestFinished } from "vitest";
import { fakeIo, run, wordsOf, type Ran } from "../../src/cli/fakes.fixture.ts";
import { runCli } from "../../src/cli/program.ts";
import { createClient } from "../../src/client/index.ts";
import { silentLog } from "../../src/lib/log.ts";
import { startMaster, type MasterOptions } from "../../src/master/master.ts";

/** A home directory in which commands run. It is removed after the test. */
export class Desk {
  readonly home = mkdtempSync(join(tmpdir(), "skein-desk-"));
  readonly dataDir = join(this.home, "skein");
  readonly env = { HOME: this.home, XDG_STATE_HOME: this.home, XDG_CONFIG_HOME: "" };

  constructor() {
    onTestFinished(() => rmSync(this.home, { recursive: true, force: true, maxRetries: 3 }));
  }

  /** Runs a command, and checks that no message shows a token. */
  async skein(line: string, env: Readonly<Record<string, string>> = {}): Promise<Ran> {
    const ran = await run(line, { env: { ...this.env, ...env } });
    expect(ran.stderr).not.toMatch(/skn_[\w-]/);
    return ran;
  }

  async says(line: string, code: number, text: string | RegExp = ""): Promise<void> {
    const ran = await this.skein(line);
    expect(ran.stderr + ran.stdout).toMatch(text);
    expect(ran.code, ran.stderr).toBe(code);
  }

  /** Runs `skein join` until the worker is connected. */
  async work(line: string, env: Readonly<Record<string, string>> = {}) {
    const io = fakeIo({ env: { ...this.env, ...env }, columns: 200 });
    const ended = runCli(wordsOf(line), io);
    const stop = async () => {
      io.interrupt();
      await ended;
    };
    /** A second signal ends the worker before it has handed its blobs over. */
    const stopAtOnce = () => {
      io.interrupt();
      return stop();
    };
    onTestFinished(stop);
    await expect.poll(() => io.text.stderr).toMatch(/worker \S+ joined|error:/);
    expect(io.text.stderr).toContain(" joined ");
    return { stop, stopAtOnce, ended, said: io.text.stderr };
  }

  files(): string[] {
    const names = readdirSync(this.home, { recursive: true }).map(String).toSorted();
    return names.filter((name) => statSync(join(this.home, name)).isFile());
  }
}

export async function listeningCluster(options: Partial<MasterOptions> = {}, desk = new Desk()) {
  const { dataDir } = desk;
  const master = await startMaster({
    dataDir,
    port: 0,
    listen: "127.0.0.1",
    log: silentLog,
    ...options,
  });
  let stopped: PromiseLike<void> | undefined;
  const stop = async () => (stopped ??= master[Symbol.asyncDispose]());
  onTestFinished(stop);
  const client = createClient({ masters: [master.url], token: master.token });
  const address = new URL(master.url).host;
  /** Runs `skein invite` or `skein token create`, and returns the token. */
  const token = async (line: string): Promise<string> => {
    const { stdout, stderr } = await desk.skein(`${line} --json`);
    expect(stdout, stderr).not.toBe("");
    return JSON.parse(stdout).token;
  };
  return {
    desk,
    master,
    client,
    address,
    stop,
    token,
    id: (await client.whoami()).journalId,
    invite: async (words = "") => `join ${address} ${await token(`invite ${words}`)}`,
    holders: async () =>
      (await client.tokens()).items.filter((one) => !one.invitation).map(({ name }) => name),
  };
}

interface RelayOptions {
  /** Ends TLS with this key and certificate. */
  readonly tls?: TlsOptions;
  /** Drops the responses from the first request that matches. */
  readonly muteAt?: RegExp;
}

/** Forwards a port to a master, and records what clients send. */
export async function relayTo(
  target: { readonly address: string },
  { tls, muteAt }: RelayOptions = {},
) {
  const seen = { text: "", connections: 0 };
  const forward = (near: Socket) => {
    const far = connect(Number(target.address.split(":")[1]), "127.0.0.1");
    near.on("data", (bytes: Buffer) => {
      const text = bytes.toString("latin1");
      seen.text += text;
      if (muteAt?.test(text)) far.unpipe(near);
      far.write(tls ? text.replace(/^host: .*/im, `host: ${target.address}`) : text, "latin1");
    });
    far.pipe(near);
    near.on("error", () => {}).on("close", () => far.destroy());
    far.on("error", () => near.destroy());
  };
  const server: Server = tls ? createTlsServer(tls, forward) : createServer(forward);
  const sockets: Socket[] = [];
  server.on("connection", (socket) => (seen.connections = sockets.push(socket)));
  const cut = () => sockets.forEach((socket) => socket.destroy());
  onTestFinished(() => {
    server.close();
    cut();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return { address: `127.0.0.1:${port}`, port, seen };
}
