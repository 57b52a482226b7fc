// Builds and runs container images without a Docker engine or an image registry.

import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, realpathSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { descendantsOf, describeProcess } from "../processes/tools.ts";
import { cached } from "./cached.ts";
import { findTool } from "./find-tool.ts";
import { registryEnv } from "./frameworks.ts";
import type { Host } from "./hosts.ts";

export function hasBuildah(): boolean {
  return ["buildah", "runc", "debootstrap"].every((name) => findTool({ name, debian: name }));
}

/** The default runtime, crun, refuses a machine that has both versions of cgroups. */
const runtimeFlags = ["--runtime=runc", "--network=host"];

export class Buildah implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "skein-images-"));
  readonly #storage = [`--root=${this.#folder}/images`, `--runroot=${this.#folder}/state`];

  /** Creates a stand-in for the official slim image: a minimal Debian, and this machine's Node and npm. */
  async createNodeImage(suite: string): Promise<string> {
    const debian = cached(`debian-for-node-${suite}`, (folder) =>
      execFileSync("debootstrap", ["--variant=minbase", "--include=libatomic1", suite, folder]),
    );
    const npm = realpathSync(findTool({ name: "npm", debian: "npm" }) ?? "");
    const draft = await this.#call("from", "scratch");
    await this.#call("add", draft, debian, "/");
    await this.#call("add", draft, process.execPath, "/usr/local/bin/node");
    await this.#call("add", draft, join(npm, "../.."), "/usr/local/lib/node_modules/npm");
    const link = "ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm";
    await this.#call("run", ...runtimeFlags, draft, "sh", "-c", `${link} && useradd -m node`);
    const certificates = registryEnv.NODE_EXTRA_CA_CERTS;
    if (certificates) {
      await this.#call("add", draft, realpathSync(certificates), "/etc/registry.pem");
      await this.#call("config", "--env=npm_config_cafile=/etc/registry.pem", draft);
    }
    await this.#call("commit", "--rm", draft, "localhost/node");
    return "localhost/node";
  }

  async build(...args: string[]): Promise<void> {
    await this.#call("build", ...runtimeFlags, "--pull-never", ...args);
  }

  /** Starts a new container in the host's network. Unlike `docker run`, buildah does not add the entrypoint. */
  async start(host: Host, image: string, flags: readonly string[], command: readonly string[]) {
    const name = await this.#call("from", "--pull-never", image);
    const entrypoint: string[] = JSON.parse(await this.#call("inspect", name)).OCIv1.config
      .Entrypoint;
    const run = ["run", ...runtimeFlags, ...flags, name, "--", ...entrypoint, ...command];
    const network = `--net=/proc/${host.machine.pid}/ns/net`;
    // As with `docker run` without -i, the container's stdin is empty.
    const child = spawn("nsenter", [network, "buildah", ...this.#storage, ...run], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    const container = {
      output: "",
      exited: once(child, "close").then(() => child.exitCode),
      /** Signals process 1, as a container engine does. */
      signal(signal: NodeJS.Signals): void {
        const isInit = (pid: number) =>
          basename(describeProcess(pid).split(" ")[1] ?? "") === entrypoint[0];
        const init = descendantsOf(child.pid ?? 0).find(isInit);
        if (init !== undefined) process.kill(init, signal);
      },
      async [Symbol.asyncDispose](): Promise<void> {
        if (child.exitCode === null) container.signal("SIGKILL");
        await container.exited;
      },
    };
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (container.output += text));
    return container;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#call("rm", "--all");
    await rm(this.#folder, { recursive: true, force: true });
  }

  async #call(...args: string[]): Promise<string> {
    const options = { maxBuffer: 64 << 20 };
    const { stdout } = await promisify(execFile)("buildah", [...this.#storage, ...args], options);
    return stdout.trim();
  }
}
