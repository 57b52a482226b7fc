/**
 * The way of a producer that runs elsewhere: a load balancer in front of the masters' proxy ports, which cuts links in
 * the middle of their frames. Optionally, nginx stands in front of that.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Client } from "skein/client";
import { hashOfToken } from "../../src/cli/connection/invitation.ts";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { newToken } from "../../src/protocol/access/token.ts";
import { endProcess, until } from "../processes/tools.ts";
import type { Random } from "../simulator/random.ts";
import { LinkRelay } from "./link-relay.ts";

const cutChance = 0.02;

export interface FrontOptions {
  readonly masters: number;
  readonly random: Random;
  /** It must be on the PATH. */
  readonly nginx: boolean;
}

export async function openFront({ masters, random, nginx }: FrontOptions) {
  const [nginxPort = 0, ...ports] = await freePorts(masters + 1);
  const relay = await LinkRelay.open(() => random.pick(ports));
  relay.cutAt = (length) => (random.chance(cutChance) ? random.between(1, length - 1) : undefined);
  const dir = mkdtempSync(join(tmpdir(), "skein-front-"));
  const close = () => {
    relay[Symbol.dispose]();
    rmSync(dir, { recursive: true });
  };
  const child = await (nginx ? startNginx(dir, nginxPort, relay.port) : undefined)?.catch(
    (cause: unknown) => {
      close();
      throw new Error("nginx did not start. Is it on the PATH?", { cause });
    },
  );
  const url = `http://127.0.0.1:${nginx ? nginxPort : relay.port}`;
  return {
    relay,
    /** The arguments of the master with this id, which is m1, m2 and so on. */
    masterArgs: (id: string) => ["--proxy-port", String(ports[Number(id.slice(1)) - 1])],
    /** Creates a token that the proxy ports accept, and returns the options of its producer. */
    async admit(client: Pick<Client, "makeToken">, name: string) {
      const token = newToken(undefined);
      await client.makeToken({ name, role: "operator", hash: hashOfToken(token) });
      return { url, token };
    },
    summary(): string {
      const { upgrades, chunks, cuts } = relay.seen;
      return `${upgrades} upgrades, ${chunks} chunks on links, and ${cuts} cuts within one`;
    },
    /** A run through nginx is long enough for a cut. Without one, nginx may have passed no link at all. */
    complaints(): string[] {
      if (!nginx) return [];
      if (relay.seen.cuts === 0) return ["no link was cut"];
      return relay.paths.has("/v1/jobs:wait") ? [] : ["no link carried a wait"];
    },
    async [Symbol.asyncDispose]() {
      if (child) await endProcess(child, "SIGKILL");
      close();
    },
  };
}

export type Front = Awaited<ReturnType<typeof openFront>>;

/** The location is the one that docs/reference/enqueuing.md recommends. */
export async function startNginx(dir: string, port: number, target: number): Promise<ChildProcess> {
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  // For root, nginx looks up a default group that some systems lack.
  const user = process.getuid?.() === 0 ? "user root root;" : "";
  writeFileSync(
    join(dir, "nginx.conf"),
    `${user} daemon off; master_process off; pid pid; events {}
     http { access_log off; ${folders.map((one) => `${one}_temp_path ${one};`).join(" ")}
       server { listen 127.0.0.1:${port};
         location / {
           proxy_pass http://127.0.0.1:${target};
           proxy_http_version 1.1;
           proxy_buffering off;
           proxy_set_header Host $http_host;
           proxy_set_header Upgrade $http_upgrade;
           proxy_set_header Connection $http_connection;
         } } }`,
  );
  const child = spawn("nginx", ["-p", dir, "-c", "nginx.conf", "-e", "errors"], {
    stdio: "inherit",
  });
  await once(child, "spawn");
  await until(() => existsSync(join(dir, "pid")));
  return child;
}
