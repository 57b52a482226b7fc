// Gives a task definition the code that reads and writes tags. This file is part of every bundle.
//
// A slot calls the codec with JSON text. Slots up to version 0.2.0 know no codec: they call JSON.parse and
// JSON.stringify themselves. Only there, the definition's functions are wrapped to convert their values.

import { StoredFile } from "../../files/stored-file.ts";
import { codecMark, type ValueCodec } from "../../protocol/data/codec.ts";
import { decodeParsed, decodeValue, type MakeFile } from "../../protocol/data/decode.ts";
import { encodeValue, isPlain } from "../../protocol/data/encode.ts";
import { BadValue } from "../../protocol/data/values.ts";
import type { StandardSchemaV1 } from "../standard-schema.ts";

interface Functions {
  readonly input?: StandardSchemaV1 | undefined;
  readonly run?: ((input: never, ctx: never) => unknown) | undefined;
  readonly setup?: ((ctx: never) => unknown) | undefined;
}

const codec: ValueCodec = { decode: decodeValue, encode: encodeValue };

export function withCodec<Task extends Functions>(task: Task): Task {
  // Slots of every version set this mark before they load a bundle.
  const slot = Reflect.get(globalThis, Symbol.for("skein.slot")) as { codecs?: true } | undefined;
  // The key is enumerable, so that a copy such as `{ ...task, name }` keeps its format.
  return { ...task, ...(slot && !slot.codecs && forOlderSlot(task)), [codecMark]: codec };
}

function forOlderSlot({ input, run, setup }: Functions): Functions {
  const validate = (parsed: unknown) => {
    try {
      const value = decodeParsed(parsed, unreadableFile);
      return input ? input["~standard"].validate(value) : { value };
    } catch (error) {
      if (error instanceof BadValue) return { issues: [{ message: error.message }] };
      throw error;
    }
  };
  return {
    input: { "~standard": { version: 1, vendor: "skein", validate } },
    run: run && ((value, ctx) => tagged(run(value, withoutData(ctx)))),
    setup: setup && ((ctx) => setup(withoutData(ctx))),
  };
}

function tagged(result: unknown): unknown {
  if (isThenable(result)) return Promise.resolve(result).then(tagged);
  if (isPlain(result)) return result;
  // An error in `toJSON` ends the attempt with bad_result, which is not retried.
  return { toJSON: (): unknown => JSON.parse(encodeValue(result, { onFile: tooOld })) };
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  if (typeof value !== "object" || value === null) return false;
  return "then" in value && typeof value.then === "function";
}

/** Such a worker cannot read a file. Nor can it return one, since it would not tell the leader to keep it. */
function tooOld(): never {
  throw new Error(
    "This worker runs 0.1.0 or 0.2.0: upgrade it to use stored files and kept values",
  );
}

const rejectTooOld = async () => tooOld();

const unreadableFile: MakeFile = (file) =>
  new StoredFile(file, { read: tooOld, save: rejectTooOld, path: rejectTooOld });

function withoutData<Context extends object>(ctx: Context): Context {
  return Object.assign(ctx, { put: rejectTooOld, kept: rejectTooOld });
}
