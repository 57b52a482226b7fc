// The response to one request of a link. It is a single message, or for a stream several, of which all but the last
// have `more`. Only the first `end` counts, so a handler, its timeout and an early response need not know of each other.

import type { ResponseHead } from "../../../protocol/routes/link.ts";
import type { LineSink } from "../http/body-stream.ts";

export type Head = Pick<ResponseHead, "status" | "headers">;

export interface ResponsePorts {
  /** Calls `written` when the part has left this process, or never will. */
  readonly writePart: (head: Head, text: string, written: () => void) => void;
  readonly writeLast: (head: Head, text: string) => void;
}

export class LinkResponse implements LineSink {
  readonly #ports: ResponsePorts;
  /** Set once a stream has begun. */
  #head: Head | undefined;
  #text = "";
  #onStop: (() => void)[] = [];
  #onDrained: (() => void)[] = [];
  isEnded = false;
  over = false;
  waiting = 0;

  constructor(ports: ResponsePorts) {
    this.#ports = ports;
  }

  end(head: Head, text: string): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.#ports.writeLast(head, text);
    this.stop();
  }

  /** Streams what `produce` pushes. Returns the rest, with which the caller must end the response. */
  async stream(head: Head, produce: (sink: LineSink) => Promise<void>): Promise<string> {
    this.#head = head;
    await produce(this);
    return this.#take();
  }

  /** The write is deferred, so that the last lines and the end of the stream share a message. */
  pushText(text: string): void {
    if (this.#text === "") process.nextTick(() => this.#flush());
    this.#text += text;
    this.waiting += text.length;
  }

  drained(): Promise<void> {
    return new Promise((resolve) => this.#onDrained.push(resolve));
  }

  onStop(listener: () => void): void {
    if (this.over) listener();
    else this.#onStop.push(listener);
  }

  /** Tells a stream or a long poll to finish, even one that has yet to begin. Any other request is not affected. */
  stop(): void {
    this.over = true;
    for (const listener of [...this.#onStop.splice(0), ...this.#onDrained.splice(0)]) listener();
  }

  #take(): string {
    const text = this.#text;
    this.#text = "";
    return text;
  }

  #flush(): void {
    if (!this.#head || this.#text === "" || this.isEnded) return;
    const { length } = this.#text;
    this.#ports.writePart(this.#head, this.#take(), () => {
      this.waiting -= length;
      if (this.waiting === 0) for (const resolve of this.#onDrained.splice(0)) resolve();
    });
  }
}
