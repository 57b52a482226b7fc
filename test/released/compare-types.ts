// Compares every exported type of a release with today's. The programs cover the classes.

import { readFileSync } from "node:fs";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect } from "vitest";
import { projectOf } from "../tools/document-programs.ts";
import type { Break } from "./breaks.ts";
import { entryPointsOf, installRelease, publicTypesOf, type Release } from "./releases.ts";

type Edit = NonNullable<Break["declaration"]>;

const root = join(import.meta.dirname, "..", "..");

/** Programs write the types with these names. They only read the others, which may therefore gain members. */
const written = /(Options|Input|Policy|Needs|Retry|Timeouts|Concurrency|Selection|Settings)$/;

/** The arguments of the generic types, unless they are one object. */
const typeArguments: Readonly<Record<string, string>> = {
  Task: "number, string",
  TaskOptions: "number, string, boolean",
  JobSelection: '"order"',
  PastView: '"job"',
  AnyView: '"job"',
  AnyItem: '"jobs"',
  WorkerListener: '"failed"',
  CannotBeSent: '"why"',
};

/**
 * The compiler cannot compare two copies of a conditional type whose argument is open. So these stand in for the
 * types that a producer reads from an app, and the programs cover the real ones.
 */
const plainAppTypes = `import type { JobToEnqueue, NamedJob } from "../client/named/types.js";
  export type TaskName<App> = string;
  export type InputOf<App, Name> = App;
  export type ResultOf<App, Name> = App;
  export type HandleOf<App, Name> = NamedJob<App>;
  export type InputAnd<Input, Options> = [input: Input, options?: Options];
  export type JobOf<App> = JobToEnqueue<string, App>;`;

/** Returns the uses that no longer compile, such as "read JobView", with the compiler's output. */
export async function brokenTypes(release: Release, edits: readonly Edit[]) {
  using installed = installRelease(release);
  const entryPoints = [...entryPointsOf(installed.folder)].filter(([name]) => name !== "./journal");
  expect([...entryPointsOf(root)]).toEqual(expect.arrayContaining(entryPoints));
  const paths = entryPoints.map(([, path]) => path);
  const then = withEdits(declarationsOf(installed.folder), edits);
  const checks = paths.flatMap((path) => checksOf(path, then));
  expect(checks.length).toBeGreaterThan(200);
  const imports = paths.flatMap((path) =>
    ["then", "now"].map(
      (age) =>
        `import type * as ${age}_${identifierOf(path)} from "./${age}/${path.replace(".d.ts", ".js")}";`,
    ),
  );
  const text = [...checks.map(({ line }) => line), ...imports].join("\n");
  await using project = await projectOf(new Map([["checks.ts", text]]));
  await symlink(join(root, "node_modules", "zod"), join(project.folder, "node_modules", "zod"));
  await write(join(project.folder, "then"), then);
  await write(join(project.folder, "now"), declarationsOf(root));

  const output = await project.compile();
  expect(output.match(/^(?!checks\.ts| |$).*/gm)).toBeNull();
  const lines = [...output.matchAll(/^checks\.ts\((\d+),/gm)].map(([, line]) => Number(line));
  return { output, broken: [...new Set(lines.map((line) => checks[line - 1]?.name))] };
}

function withEdits(files: Map<string, string>, edits: readonly Edit[]) {
  for (const [path, text, by = ""] of edits) {
    expect(files.get(path), path).toMatch(text);
    files.set(path, files.get(path)?.replace(text, by) ?? "");
  }
  // In 0.11.0, these types let a mock omit members that a program could read without a check.
  const always = "export type Added<T> = T; export type AddedList<T> = T;";
  return files.set("protocol/added.d.ts", always);
}

/** The declarations that the entry points reach, by path. */
function declarationsOf(folder: string): Map<string, string> {
  const read = (path: string) => readFileSync(join(folder, "dist", path), "utf8");
  const files = new Map(publicTypesOf(folder).map((path) => [path, comparable(read(path))]));
  return files.set("producer/app-types.d.ts", plainAppTypes);
}

/**
 * Removes what makes two copies of a package differ, and the lists of names that every version may extend.
 * `StepValue` is a conditional type too, so it is compared only by itself. The programs cover the one with which
 * `worker.handle` reads a task's name.
 */
function comparable(text: string): string {
  return text
    .replaceAll(/const (\w+): unique symbol/g, 'const $1: "$1"')
    .replaceAll("#private;", "")
    .replace(/\[One in T as .*\]: One;/, "handled: T;")
    .replaceAll("StepValue<Awaited<Value>>", "{ stepValue: Value }")
    .replaceAll(
      /export declare class (?!StoredFile|FileSlice|SkeinError)(\w+)/g,
      "export type $1<T = 0> = any; export declare const $1: any; declare class $1_",
    )
    .replaceAll(/z\.ZodEnum<\{[^}]*\}>/g, "z.ZodString")
    .replace(/type ErrorCode = .*;/, "type ErrorCode = string;");
}

function identifierOf(entryPoint: string): string {
  return dirname(entryPoint).replaceAll("/", "_");
}

function checksOf(path: string, files: ReadonlyMap<string, string>) {
  const entry = identifierOf(path);
  const lists = files.get(path)?.matchAll(/^export (type )?\{(.*?)\}/gms) ?? [];
  return [...lists].flatMap(([, isType, names = ""]) =>
    (names.match(/\w+/g) ?? []).flatMap((name) => {
      const check = (how: string, from: string, to: string) => ({
        name: `${how} ${name}`,
        line: `{ const _: ${to} = null! as ${from}; }`,
      });
      const valueIn = (age: string) => `typeof ${age}_${entry}.${name}`;
      if (!isType) return [check("use", valueIn("now"), valueIn("then"))];
      const given = `<${typeArguments[name] ?? "{ a: number[] }"}>`;
      const type = isGeneric(name, path, files) ? name + given : name;
      const typeIn = (age: string) => `${age}_${entry}.${type}`;
      return written.test(name)
        ? [check("write", typeIn("then"), typeIn("now"))]
        : [check("read", typeIn("now"), typeIn("then"))];
    }),
  );
}

/** Follows the re-exports, because two modules may have a type of the same name. */
function isGeneric(name: string, path: string, files: ReadonlyMap<string, string>): boolean {
  const text = files.get(path) ?? "";
  const reexport = new RegExp(`export type \\{[^}]*\\b${name}\\b[^}]*\\} from "(.+)\\.[jt]s"`);
  const [, from] = reexport.exec(text) ?? [];
  if (from !== undefined) return isGeneric(name, join(dirname(path), `${from}.d.ts`), files);
  // A parameter with a default needs no argument.
  return new RegExp(`export (interface|type) ${name}<(?![^,>]* = )`).test(text);
}

async function write(folder: string, files: ReadonlyMap<string, string>): Promise<void> {
  for (const [path, text] of files) {
    await mkdir(dirname(join(folder, path)), { recursive: true });
    await writeFile(join(folder, path), text);
  }
}
