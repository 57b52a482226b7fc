// Runs the launcher again when the files of the local master have changed, because a release is usually deleted after
// its successor has started. Only the launcher decides whether the master is replaced (M11).

import { clearInterval, setInterval } from "node:timers";
import { backoffMs } from "../../lib/backoff.ts";
import { stampOf } from "../../lib/files/file-stamp.ts";
import { inRootContext } from "../../lib/root-context.ts";
import { recordedCode } from "./local-master.ts";

const pollMs = 2_000;
const retryBackoff = { firstMs: 4_000, maxMs: 30_000 };

export interface CodeWatchOptions {
  readonly dataDir: string;
  /** Whether the last launch has failed, or has left an outdated master running. */
  readonly isPending: () => boolean;
  /** Never rejects. */
  readonly launch: () => Promise<unknown>;
}

export class CodeWatch {
  readonly #o: CodeWatchOptions;
  readonly #timer = inRootContext(() => setInterval(() => void this.poll(), pollMs).unref());
  #judgedStamp: string | undefined;
  #isLaunching = false;
  #retries = 0;
  #retryInMs = retryBackoff.firstMs;

  constructor(options: CodeWatchOptions) {
    this.#o = options;
  }

  async poll(): Promise<void> {
    const code = recordedCode(this.#o.dataDir);
    // A launcher would bring a deleted folder back.
    if (!code || this.#isLaunching) return;
    const stamp = stampOf(code.files);
    const isNews = stamp !== code.stamp && stamp !== this.#judgedStamp;
    this.#retryInMs -= pollMs;
    if (!isNews && !(this.#o.isPending() && this.#retryInMs <= 0)) return;
    this.#judgedStamp = stamp;
    this.#retries = isNews ? 0 : this.#retries + 1;
    this.#retryInMs = backoffMs(this.#retries, retryBackoff);
    this.#isLaunching = true;
    await this.#o.launch();
    this.#isLaunching = false;
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
