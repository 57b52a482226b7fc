// The submits and waits of one process to one cluster. However many there are, they need about a dozen
// connections.

import { IdempotencyKeys, newClientId } from "../../client/keys.ts";
import { WaitMultiplexer } from "../../client/wait-multiplexer.ts";
import { openWaitWith } from "../../client/wait-stream.ts";
import { jobIdPattern } from "../../protocol/ids.ts";
import { setMultiplexed } from "./registry.ts";
import { SubmitSender, type Submitter } from "./submit-sender.ts";

/**
 * An attempt normally retries without a limit. When it opens a wait that other attempts share, it retries only for this
 * long.
 */
const sharedRetryMs = 5_000;

export class RequestMultiplexer {
  readonly #submits: SubmitSender;
  readonly #waits = new WaitMultiplexer((send) => setImmediate(send));

  constructor(keys = new IdempotencyKeys(newClientId())) {
    this.#submits = new SubmitSender(keys);
  }

  add(submitter: Submitter): void {
    const { client, lasting = client, pass, over } = submitter;
    const participant = {
      pass,
      over,
      openWait: openWaitWith(lasting, pass ? sharedRetryMs : undefined),
    };
    setMultiplexed(client, {
      submit: (submit, options) => this.#submits.submit(submitter, submit, options),
      // The master would reject the entire request because of one abbreviated id.
      wait: (job, options) =>
        jobIdPattern.test(job)
          ? this.#waits.wait(participant, job, options)
          : Promise.resolve(undefined),
    });
  }
}
