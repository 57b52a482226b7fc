// What the files of the relay share.

import type { Log } from "../../../lib/log.ts";
import type { PayloadStore } from "../../../payloads/payload-store.ts";
import type { PeerClient } from "../../../payloads/transfer/peer-client.ts";
import type { Blobs } from "../blobs/blobs.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import type { PayloadCopies } from "../../masters/payloads/payload-copies.ts";
import type { PeerAccess } from "../../masters/peers/peer-http.ts";
import type { Store } from "../../storage/store/store.ts";

export interface RelayParts extends PeerAccess {
  readonly log: Log;
  readonly loop: Pick<Loop, "peek" | "leads">;
  readonly payloads: PayloadStore;
  readonly copies: Pick<PayloadCopies, "size" | "read" | "secure">;
  readonly blobs: Blobs;
  readonly store: () => Pick<Store, "find" | "read" | "facts"> | undefined;
  /** The leader's address, if another master leads. */
  readonly leader: () => string | undefined;
  /** The connections to the workers' ports. */
  readonly client: () => Promise<Pick<PeerClient, "read" | "push">>;
}

/** Waits for the workers' lists after an election (B5). Resolves false if they take too long. */
export function listsKnown({ blobs }: Pick<RelayParts, "blobs">): Promise<boolean> {
  return new Promise((resolve) => blobs.whenReady(resolve));
}
