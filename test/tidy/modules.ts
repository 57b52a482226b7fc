// Checks that packages are declared, and that every file is used.

import { importsOf, referencesOf } from "./imports.ts";
import { isCode, servesTests, textAt, type Finding, type Rule, type Source } from "./source.ts";

interface Manifest {
  readonly version?: string;
  readonly bin?: Readonly<Record<string, string>>;
  readonly exports?: Readonly<Record<string, unknown>>;
  readonly scripts?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

export function manifestOf(sources: readonly Source[], path = "package.json"): Manifest {
  return JSON.parse(textAt(sources, path)) as Manifest;
}

/** Returns the entry points in package.json: executables, exports, and files that scripts run. */
function entryPoints(sources: readonly Source[]): readonly string[] {
  const { bin = {}, exports = {}, scripts = {} } = manifestOf(sources);
  const targets = Object.values(exports).flatMap(targetsOf);
  const published = [...Object.values(bin), ...targets].map((target) =>
    target.replace(/^\.\/dist\//, "src/").replace(/\.(js|d\.ts)$/, ".ts"),
  );
  const started = Object.values(scripts).flatMap((script) => script.split(/\s+/));
  return [...published, ...started];
}

/** Conditions may be nested. */
function targetsOf(target: unknown): string[] {
  return typeof target === "string" ? [target] : Object.values(Object(target)).flatMap(targetsOf);
}

/** Programs that are started by hand, and files that are loaded without an import. */
const byHand = [
  /^examples\/[\w-]+\.ts$/,
  /^examples\/data\/(samples|dataset|shuffle|sql)\.ts$/,
  /^examples\/(agent\/server|documents\/(provider|server)|ci\/ci|nightly\/nightly|weather\/weather)\.ts$/,
  // Its imports use a path alias.
  /^examples\/shop\/src\//,
  /^bench\/[\w-]+\.ts$/,
  /^bench\/[\w-]+\/main\.ts$/,
  /^test\/golden\/make\.ts$/,
  // Tests copy the applications of a release into a project.
  /^test\/released\/[\d.]+\//,
  // These wrote the data of a test.
  /^test\/released\/stored-bundles\//,
  /\.config\.ts$/,
  // The shop imports these by an alias in its tsconfig.json, as many applications do.
  /^examples\/shop\/src\/lib\/(db|invoice|provider)\.ts$/,
  // The dashboard's HTML page loads this file.
  /^dashboard\/src\/main\.tsx$/,
  // Vite substitutes this file for React's JSX runtime.
  /^dashboard\/src\/ui\/visible-jsx\.ts$/,
  /\.d\.ts$/,
  // The bundler substitutes this file for the package root.
  /^src\/sdk\/in-task\.ts$/,
];

export const checkDeadFiles: Rule = (sources) => {
  const code = sources.filter(({ path }) => isCode(path));
  const entries = new Set(entryPoints(sources));
  const starts = code.filter(
    ({ path }) => entries.has(path) || byHand.some((pattern) => pattern.test(path)),
  );
  const live = reachable(code, starts);
  const tests = code.filter(({ path }) => path.endsWith(".test.ts"));
  const tested = reachable(code, [...starts, ...tests]);
  return code.flatMap(({ path }) => {
    if (live.has(path) || (tested.has(path) && mayServeTestsOnly(path))) return [];
    const only = tested.has(path);
    const what = only ? "only tests import this file." : "nobody imports this file.";
    const remedy = only
      ? "use it, delete it with its tests, or call it x.fixture.ts if it serves tests."
      : "import it, delete it, or start it from a script in package.json.";
    return [{ path, line: 1, rule: "dead file", what, remedy }];
  });
};

/**
 * Whether only tests may use the file. Conformance suites and reference implementations qualify: they serve
 * engine authors.
 */
function mayServeTestsOnly(path: string): boolean {
  return servesTests(path) || /\/conformance[\w-]*\.ts$/.test(path);
}

function reachable(code: readonly Source[], starts: readonly Source[]): ReadonlySet<string> {
  const byPath = new Map(code.map((source) => [source.path, source]));
  const known = new Set(byPath.keys());
  const seen = new Set<string>();
  const waiting = [...starts];
  for (let next = waiting.pop(); next; next = waiting.pop()) {
    if (seen.has(next.path)) continue;
    seen.add(next.path);
    for (const path of referencesOf(next, known)) {
      const found = byPath.get(path);
      if (found) waiting.push(found);
    }
  }
  return seen;
}

export const checkPackages: Rule = (sources) => {
  const { dependencies = {}, devDependencies = {} } = manifestOf(sources);
  // The dashboard ships as a bundle, so it declares its own packages.
  const page = manifestOf(sources, "dashboard/package.json").devDependencies ?? {};
  return sources
    .filter(({ path }) => isCode(path) && !ownPackages.some((folder) => path.startsWith(folder)))
    .flatMap((source) =>
      importsOf(source).flatMap(({ specifier, line, typeOnly }) => {
        const name = packageOf(specifier);
        if (name === undefined || name in dependencies) return [];
        if (source.path.startsWith("dashboard/") && name in page) return [];
        const shipped = source.path.startsWith("src/") && !servesTests(source.path);
        if (name in devDependencies && (!shipped || typeOnly)) return [];
        return [undeclared(source.path, line, name)];
      }),
    );
};

/** These are installed by themselves, where an undeclared package cannot be found. */
const ownPackages = ["bench/peers/", "examples/shop/", "site/"];

function undeclared(path: string, line: number, name: string): Finding {
  const what = `the package ${name} is not among the dependencies that users install.`;
  const remedy = "add it to dependencies, with its reason in ARCHITECTURE.md, or do without it.";
  return { path, line, rule: "packages", what, remedy };
}

/** `@scope/name/sub` → `@scope/name`; undefined for our own and Node's modules. */
function packageOf(specifier: string): string | undefined {
  if (/^(\.|node:|skein($|\/))/.test(specifier)) return undefined;
  return specifier
    .split("/")
    .slice(0, specifier.startsWith("@") ? 2 : 1)
    .join("/");
}
