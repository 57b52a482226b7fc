// Joins two sockets, so that each one's bytes go out on the other.

import type { Socket } from "node:net";

/** How long a side that takes no more bytes may keep its socket after the other side has gone. */
const lastBytesMs = 60_000;

/**
 * When one side ends or breaks, the other gets the bytes that have arrived, and is then closed. Nothing else
 * closes them, however long they are idle. A slow reader slows the writer down, so little is buffered.
 */
export function splice(one: Socket, other: Socket): void {
  forward(one, other);
  forward(other, one);
}

function forward(from: Socket, to: Socket): void {
  const finish = () => {
    if (to.destroyed) return;
    to.setTimeout(lastBytesMs, () => to.destroy());
    to.destroySoon();
  };
  if (from.destroyed) return finish();
  // Either side may reset its connection at any time. The close event follows.
  from.on("error", () => {});
  from.once("end", finish).once("close", finish).pipe(to, { end: false });
}
