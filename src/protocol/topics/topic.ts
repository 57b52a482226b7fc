// What a topic is: a name and the type of its messages. Producers and bundles include this file, so keep its imports small.

import { SkeinError } from "../errors.ts";
import { namePattern } from "../ids.ts";

/** The part of a Standard Schema that a topic uses. */
export interface MessageSchema<Sent = unknown, Received = Sent> {
  readonly "~standard": {
    readonly validate: (value: unknown) => unknown;
    readonly types?: { readonly input: Sent; readonly output: Received } | undefined;
  };
}

/** A topic from `defineTopic`. `Sent` is a message as it is published, and `Received` as a subscriber gets it. */
export interface Topic<out Sent = unknown, out Received = Sent> {
  readonly kind: "topic";
  readonly name: string;
  readonly input?: MessageSchema<Sent, Received> | undefined;
  readonly shared: boolean;
}

/** The options of `defineTopic`. */
export interface TopicOptions<Sent = unknown, Received = Sent> {
  /** Letters, digits and _ . : @ # -. The name is unique in the cluster. */
  readonly name: string;
  /** A schema, such as a Zod schema, that validates each message. A subscriber without its own `input` gets its output. */
  readonly input?: MessageSchema<Sent, Received> | undefined;
  /** Lets every app of the cluster publish and subscribe. By default, a topic belongs to the app of its subscribers. */
  readonly shared?: boolean | undefined;
}

/**
 * Defines a topic. Each message that is published to it creates one job for every task that subscribes to it.
 *
 * @example
 * export const ready = defineTopic({ name: "document.ready", input: z.object({ id: z.string() }) });
 * export const bill = defineTask({ name: "bill", subscribe: ready, run: ({ id }) => charge(id) });
 * await jobs.publish(ready, { id: "7" }, { id: "7" });
 * @throws SkeinError `invalid`
 */
export function defineTopic<Sent = unknown, Received = Sent>(
  options: TopicOptions<Sent, Received>,
): Topic<Sent, Received> {
  const { name, input, shared = false, ...others }: TopicOptions<Sent, Received> = Object(options);
  const [other] = Object.keys(others);
  const invalid = (message: string, hint: string) => new SkeinError("invalid", message, { hint });
  const example = 'Use defineTopic({ name: "order.paid", input: z.object({ id: z.number() }) }).';
  if (typeof options !== "object" || arguments.length > 1)
    throw invalid("defineTopic() takes an object as its only argument.", example);
  if (other !== undefined) throw invalid(`defineTopic() has no option ${other}.`, example);
  if (typeof name !== "string" || !namePattern.test(name)) {
    const hint = "Use up to 128 letters, digits and _ . : @ # -, starting with a letter or digit.";
    throw invalid(`${JSON.stringify(name)} is not a valid topic name.`, hint);
  }
  if (input !== undefined && !("~standard" in Object(input)))
    throw invalid(
      "input must be a Standard Schema, such as one of Zod, Valibot or ArkType.",
      example,
    );
  if (typeof shared !== "boolean") throw invalid("shared must be true or false.", example);
  return { kind: "topic", name, input, shared };
}
