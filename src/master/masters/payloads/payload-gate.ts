// Holds back a session's message until enough masters have the payloads that it names (A1). Later messages
// wait behind it, to keep their order.

import { SkeinError } from "../../../protocol/errors.ts";
import type { PayloadCopies } from "./payload-copies.ts";

export interface PayloadGateOptions<Message> {
  readonly copies: Pick<PayloadCopies, "areSecure" | "secure">;
  /** Stored payloads that a message names. */
  readonly named: (message: Message) => readonly string[];
  readonly pass: (message: Message) => void;
  /** Receives an error that `pass` threw after a wait. */
  readonly failed: (error: unknown) => void;
}

export class PayloadGate<Message> {
  readonly #options: PayloadGateOptions<Message>;
  readonly #queue: Message[] = [];
  #isWaiting = false;
  #isClosed = false;

  constructor(options: PayloadGateOptions<Message>) {
    this.#options = options;
  }

  take(messages: readonly Message[]): void {
    for (const message of messages) this.#queue.push(message);
    if (!this.#isWaiting) this.#passAll();
  }

  close(): void {
    this.#isClosed = true;
    this.#queue.length = 0;
  }

  #passAll(): void {
    const { copies, pass } = this.#options;
    let passed = 0;
    for (const message of this.#queue) {
      const named = this.#options.named(message);
      if (named.length > 0 && !copies.areSecure(named)) {
        this.#wait(named);
        break;
      }
      passed++;
      pass(message);
    }
    this.#queue.splice(0, passed);
  }

  /**
   * A result is never refused: it waits for as long as the session lasts. If no master has its payload, the result is
   * delivered anyway.
   */
  #wait(named: readonly string[]): void {
    this.#isWaiting = true;
    const secured = () => {
      this.#isWaiting = false;
      const [first] = this.#queue.splice(0, 1);
      if (this.#isClosed || first === undefined) return;
      try {
        this.#options.pass(first);
        this.#passAll();
      } catch (error) {
        this.#options.failed(error);
      }
    };
    const again = (error: unknown) => {
      // Only a leader can store payloads. On any other master, the session itself handles the message.
      if (error instanceof SkeinError && error.code === "not_leading") secured();
      else if (!this.#isClosed) this.#wait(named);
    };
    this.#options.copies.secure(named).then(secured, again);
  }
}
