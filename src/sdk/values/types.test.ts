// Type tests, checked by the compiler (tsc -p tsconfig.test.json) rather than at run time.

import { expect, expectTypeOf, it } from "vitest";
import { z } from "zod";
import { defineTask } from "../index.ts";
import type { CommandResult, Json, Ref, Sendable, Skein, StoredFile, Task } from "../index.ts";

interface Rich {
  counts: Map<string, bigint>;
  seen: Set<number>;
  samples: Float32Array;
  bytes: Buffer;
  file: StoredFile;
}
type AnyJson = string | number | null | AnyJson[] | { [key: string]: AnyJson };
type Sum = number | ["+", Sum, Sum];
interface Tree {
  readonly id: string & { readonly brand: "id" };
  readonly children?: readonly Tree[];
}
interface Row extends Array<number> {
  readonly label?: string;
}
declare class Point {
  x: number;
  norm(): number;
}

async function valuesThatSurvive(skein: Skein, rich: Rich, count: Ref<bigint>) {
  const same = defineTask({ name: "t", run: (input: Rich) => input });
  const result = await skein.run(same, rich);
  expectTypeOf<Omit<typeof result, "bytes">>().toEqualTypeOf<Omit<Rich, "bytes">>();
  expectTypeOf(result).toExtend<Rich>();
  expectTypeOf(rich).toExtend<typeof result>();
  await skein.map(same, (await skein.map(same, [rich, Promise.resolve(rich)])).outputs);
  await skein.run(same, { ...rich, counts: new Map([["a", count]]) });
  // @ts-expect-error a promise of something else
  await skein.map(same, [Promise.resolve(1)]);
  // @ts-expect-error only a whole input may be a promise
  await skein.map(same, [{ ...rich, file: Promise.resolve(rich.file) }]);
  // @ts-expect-error another typed array
  await skein.run(same, { ...rich, samples: new Float64Array() });

  expectTypeOf<Json<Map<string, Set<Date>>>>().toEqualTypeOf<Map<string, Set<Date>>>();
  expectTypeOf<Json<{ link: URL }>>().toEqualTypeOf<{ link: string }>();
  expectTypeOf<Json<Date[] & { count: number }>>().toEqualTypeOf<Date[]>();
  expectTypeOf<Json<RegExpExecArray>>().toEqualTypeOf<string[]>();
  expectTypeOf<Json<readonly [URL, ...number[]]>>().toEqualTypeOf<readonly [string, ...number[]]>();
  expectTypeOf<Json<TypeError>>().toExtend<Error>();
  expectTypeOf<Json<Point>>().toEqualTypeOf<{ x: number; norm: undefined }>();
  expectTypeOf<Json<{ page: Promise<string> }>["page"]>().toBeNever();
}

async function valuesThatDoNot(skein: Skein, point: Point) {
  interface Input {
    at?: Date;
    links?: Map<string, URL[]>;
    pair?: [number, RegExp];
    point?: Point;
    done?: () => void;
    either?: URL | string;
  }
  const task = defineTask({ name: "t", run: (input: Input, ctx) => [input.at, ctx.task] });
  const url = new URL("https://shop.example/");
  await skein.run(task, { at: new Date(), either: url.href } satisfies Sendable<Input>);
  // @ts-expect-error the task would get text
  await skein.run(task, { either: url });
  // @ts-expect-error the task would get text
  await skein.run(task, { links: new Map([["a", [url]]]) });
  // @ts-expect-error a RegExp would be empty
  await skein.run(task, { pair: [1, /a/] });
  const rows = Object.assign([1], { count: 1 });
  await skein.run(defineTask({ name: "t", run: (all: number[]) => all.length }), rows);
  // @ts-expect-error the count would be missing
  await skein.run(defineTask({ name: "t", run: (all: typeof rows) => all.count }), rows);
  // @ts-expect-error the method would be missing
  await skein.map(task, [{ point }]);
  // @ts-expect-error the function would be missing
  await skein.submit(task, { done: () => {} });
  // @ts-expect-error the child would get text
  defineTask({ name: "p", run: (_: null, ctx) => ctx.invoke("t", task, { either: url }) });
  const timed = defineTask({ name: "t", run: (at: Temporal.Instant) => at });
  // @ts-expect-error the task would get text
  expectTypeOf(await skein.run(timed, Temporal.Now.instant())).toEqualTypeOf<string>();
  const restoring = z.preprocess((given: URL) => String(given), z.url());
  await skein.run(defineTask({ name: "t", input: restoring, run: (href) => href }), url);

  await skein.run(defineTask({ name: "t", run: ({ x }: { x: number }) => x }), point);
  const coerced = defineTask({ name: "t", input: z.coerce.date(), run: (at) => at.getTime() });
  await skein.run(coerced, new Date());
}

async function programsOfTheFirstVersion<Item>(skein: Skein, item: Item) {
  const generic: Task<Item, number> = defineTask({ name: "t", run: (_input: Item) => 1 });
  await skein.map(generic, [item]);
  const nested = defineTask({ name: "t", run: (_input: { all: Item[] }, ctx) => ctx.task });
  await skein.run(nested, { all: [item] });
  await skein.run(defineTask({ name: "t", run: () => 1 }), undefined);
  await skein.run(defineTask<number, number>({ name: "t", run: (n) => n }), 1);
  const declared: Task<{ n: number }, number> = defineTask({ name: "t", run: ({ n }) => n });
  await skein.run(declared, { n: 1 });
  const prepared = defineTask({
    name: "t",
    setup: () => 2,
    run: (n: number, ctx) => n * ctx.setup,
  });
  expectTypeOf(prepared).toEqualTypeOf<Task<number, number>>();

  type Order = { kind: "a"; size: 1 | 2 } | { kind: "b"; pair: [string, number] };
  const ordered = defineTask({ name: "t", run: (order: Order) => order.kind });
  await skein.run(ordered, { kind: "b", pair: ["x", 1] });
  await skein.map(ordered, [{ kind: "a", size: 1 }]);
  await skein.map(
    ordered,
    [1].map((n) => ({ kind: "b" as const, pair: ["x", n] as const })),
  );
  // @ts-expect-error a field that is misspelt
  await skein.map(declared, [{ n: 1, m: 2 }]);

  type All = [AnyJson, Sum, Tree, Row, Error, CommandResult, object, Record<string, unknown>, void];
  expectTypeOf<All>().toExtend<Sendable<All>>();
  await skein.run(defineTask({ name: "t", run: (json: AnyJson) => json }), { a: [1] });
  await skein.run(defineTask({ name: "t", run: (_input: Sum) => 1 }), ["+", 1, ["+", 2, 3]]);
}

it("the compiler accepts only an input that survives the way", () => {
  expect([valuesThatSurvive, valuesThatDoNot, programsOfTheFirstVersion]).toHaveLength(3);
});
