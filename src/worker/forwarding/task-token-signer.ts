// Signs the task tokens of a worker's attempts with the key from the masters' welcome.

import { makeTaskToken } from "../../payloads/transfer/task-tokens.ts";
import type { TaskTokenClaims } from "../../protocol/access/token.ts";
import type { MasterWelcome } from "../../protocol/messages.ts";
import type { Labels } from "../../protocol/model.ts";
import type { TaskTokens } from "../slots/parent/slot-support.ts";

export class TaskTokenSigner {
  readonly #openTunnel: () => Promise<string>;
  /** Every master sends the same key. The pin is kept once any master has sent it. */
  #signing: { readonly key: string; readonly pin: string | undefined } | undefined;
  /** What `open` has last returned. */
  opened: TaskTokens | undefined;

  /** `openTunnel` returns the address that leads to the leader (leader-tunnel.ts). */
  constructor(openTunnel: () => Promise<string>) {
    this.#openTunnel = openTunnel;
  }

  welcomed({ key, pin }: MasterWelcome): void {
    this.#signing = { key, pin: pin ?? this.#signing?.pin };
  }

  /** Returns `SKEIN_URL` and `SKEIN_TOKEN`, or nothing before the first welcome. */
  readonly issue = async (attempt: TaskTokenClaims): Promise<Labels> => {
    const passes = await this.open();
    return passes ? { SKEIN_URL: passes.url, SKEIN_TOKEN: passes.sign(attempt) } : {};
  };

  readonly open = async (): Promise<TaskTokens | undefined> => {
    const key = this.#signing?.key;
    if (key === undefined) return undefined;
    this.opened = {
      url: await this.#openTunnel(),
      sign: (attempt) => makeTaskToken(this.#signing?.key ?? key, attempt, this.#signing?.pin),
    };
    return this.opened;
  };
}
