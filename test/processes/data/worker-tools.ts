// What the tests of workers' data share: named workers, the files on their disks, and a bad wire.
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import type { Skein } from "skein";
import { blobFile, type BlobId } from "../../../src/payloads/blobs/blob-files.ts";
import { type ProcessCluster, until } from "../process-cluster.ts";
import { on as onWorker } from "./machines.ts";
import { hashOf } from "./worker-tasks.ts";

export const mib = 2 ** 20;

/** The options of a job that runs on one worker, and fails at its first failure. */
export const on = (name: string) => ({ ...onWorker(name), retry: { attempts: 1 } });

/** A reader must be a scratch job too, or its input gets a second copy. */
export const scratch = (name: string) => ({ ...on(name), scratch: true });

export function startNamed(cluster: ProcessCluster, id: string, ...more: string[]): void {
  cluster.startWorker(id, ["--label", `name=${id}`, ...more]);
}

export function keepers(skein: Skein, count: number): Promise<void> {
  return until(async () => (await skein.client.blobs()).workers.length === count);
}

export function fileOn(cluster: ProcessCluster, id: string, blob: BlobId): string {
  return blobFile(join(cluster.workerDir(id), "blobs"), blob);
}

/** Those of the workers whose disks have the right bytes. */
export function intactOn(cluster: ProcessCluster, ids: readonly string[], blob: BlobId): string[] {
  return ids.filter((id) => {
    const path = fileOn(cluster, id, blob);
    try {
      return hashOf(readFileSync(path)) === blob.hash;
    } catch (error) {
      if (existsSync(path) && !String(error).includes("ENOENT")) throw error;
      return false;
    }
  });
}

export type WireFault = "a wrong chunk" | "half a chunk" | "nothing after 99 %";

/** Forwards connections to a port on loopback. Without that port it closes them, as a firewall does. */
export class Wire implements Disposable {
  target: number | undefined;
  forwardedBytes = 0;
  /** Happens once, after this many more bytes of answers. */
  fault: { readonly kind: WireFault; after: number } | undefined;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer((near) => this.#forward(near));

  async listen(): Promise<number> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  #forward(near: Socket): void {
    if (this.target === undefined) return void near.destroy();
    const far = connect(this.target, "127.0.0.1");
    for (const socket of [near, far]) this.#sockets.add(socket.on("error", () => {}));
    near.on("close", () => far.destroy()).pipe(far);
    far.on("close", () => near.end());
    far.on("data", (bytes: Buffer) => {
      const { fault } = this;
      this.forwardedBytes += bytes.length;
      if (!fault || (fault.after -= bytes.length) > 0) return void near.write(bytes);
      this.fault = undefined;
      if (fault.kind === "half a chunk") near.destroy();
      else if (fault.kind === "a wrong chunk")
        near.write(bytes.fill(~(bytes.at(-1) ?? 0), bytes.length - 1));
      else far.pause();
    });
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
