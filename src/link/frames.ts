// The classes of `ws` that write and read frames. Its `WebSocket` would send the handshake through node:http, which
// must not see a token (D5), and Node's own cannot let an idle process exit.
//
// Applications bundle `skein/producer`, and bundlers break on the addons and `require` calls of `ws`. So the build
// replaces this module with a bundle of these classes, which loads Node's modules only in `loadFrames`.

import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import * as ws from "ws";

export interface FrameSender {
  send(data: Buffer, options: { binary: boolean; fin: boolean; mask: boolean }): void;
  ping(data: string, mask: boolean): void;
  pong(data: Buffer, mask: boolean): void;
  close(code: number | undefined, reason: undefined, mask: boolean): void;
}

interface Frames {
  readonly Sender: new (socket: Socket) => FrameSender;
  /** It emits "message", "ping", "pong", and "conclude" for a close frame. */
  readonly Receiver: new (limits: { maxPayload: number; maxFragments: number }) => Writable;
}

export function loadFrames(): Frames {
  // `ws` exports both classes, but its types omit them.
  return ws as unknown as Frames;
}
