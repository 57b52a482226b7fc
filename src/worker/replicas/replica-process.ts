// The process of a replica's slot, with its folder. It can be started before its replica is known.

import { randomBytes } from "node:crypto";
import { chmodSync, mkdirSync } from "node:fs";
import { resolve } from "node:path";
import type { Log } from "../../lib/log.ts";
import type { Labels } from "../../protocol/model.ts";
import { isReplicaAddress, replicaSocketName } from "../../protocol/services/replica-address.ts";
import { sandboxCommand } from "../slots/parent/sandbox.ts";
import { type ChildHandlers, SlotChild } from "../slots/parent/slot-child.ts";
import { makeSlotFolder, recordGroup } from "../slots/parent/slot-folder.ts";
import { removeFiles } from "../slots/parent/slot-folder.ts";
import { shortFolder } from "../slots/common/short-folder.ts";
import type { SlotSupport } from "../slots/parent/slot-support.ts";
import type { FromReplica, ToReplica } from "./wire.ts";

/** What cannot be changed once Node runs. */
export interface NodeSettings {
  readonly heapMiB: number | undefined;
  readonly env: Labels;
}

export class ReplicaProcess {
  readonly cookie = randomBytes(8).toString("hex");
  readonly folder: string;
  readonly child: SlotChild<FromReplica, ToReplica>;
  /** The owner of the process sets these handlers, and calls `removeFolders` after the process exits. */
  handlers: ChildHandlers<FromReplica> = {
    onMessages: () => {},
    onRaw: () => {},
    onExit: () => void this.removeFolders(),
  };
  readonly #log: Log;

  /** @throws Error if the worker's folder cannot be written */
  constructor(id: number, settings: NodeSettings, { dataDir, sandbox, pipes, log }: SlotSupport) {
    const { cookie } = this;
    const folder = (this.folder = makeSlotFolder(dataDir, id, cookie));
    this.#log = log;
    chmodSync(folder, 0o700);
    const main = new URL("./replica-main.ts", import.meta.url);
    const around = sandbox && sandboxCommand(sandbox, dataDir, folder);
    this.child = new SlotChild(
      { ...settings, main, sandbox: around, folder, cookie, pipes },
      {
        onMessages: (messages) => this.handlers.onMessages(messages),
        onRaw: (stream, bytes) => this.handlers.onRaw(stream, bytes),
        onExit: (exit) => this.handlers.onExit(exit),
      },
    );
    try {
      if (this.child.pid !== undefined) recordGroup(folder, this.child.pid, cookie);
    } catch (error) {
      // Without its record, the next worker could not find and kill this slot, so it must not run.
      this.child.kill();
      throw error;
    }
  }

  /** Returns the path for a module's socket. Call it once. */
  makeSocketPath(): string {
    const own = resolve(this.folder, replicaSocketName);
    if (isReplicaAddress(own)) return own;
    // This fails if the folder exists, so no other user can have prepared it.
    mkdirSync(shortFolder(this.cookie), { mode: 0o700 });
    return resolve(shortFolder(this.cookie), replicaSocketName);
  }

  /** Never rejects. */
  async removeFolders(): Promise<void> {
    await removeFiles(shortFolder(this.cookie), this.#log);
    await removeFiles(this.folder, this.#log);
  }
}
