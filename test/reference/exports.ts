// Asks the compiler what the package's entry points export, and returns it as plain data. TypeScript 7 calls
// this API unstable, so only this file and calls.ts use it.

import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { SyntaxKind, type Node } from "typescript/ast";
import { API, SymbolFlags, TypeFlags } from "typescript/sync";
import type { Checker, Symbol as Named, Type } from "typescript/sync";
import { oneLine } from "./markdown.ts";

export interface EntryPoint {
  /** What a program imports, such as "skein/client". */
  readonly name: string;
  readonly comment: string;
  readonly exports: readonly Export[];
}

export interface Export {
  readonly name: string;
  readonly kind: "function" | "class" | "constant" | "type";
  readonly place: string;
  /** Each overload may have its own doc comment. */
  readonly comments: readonly string[];
  /** The declaration without bodies, or a class's constructor. It is empty if the members say it all. */
  readonly declaration: string;
  readonly members: readonly Member[];
}

export interface Member {
  readonly name: string;
  readonly isOptional: boolean;
  readonly isMethod: boolean;
  /** Two members with the same place are one, which a type has inherited. It is empty if unknown. */
  readonly place: string;
  /** The place of the interface, class or alias that declares it. */
  readonly ownerPlace: string;
  readonly comments: readonly string[];
  /** A property's type, or a method's signatures. */
  readonly declaration: string;
}

/** The parts that declarations of several kinds have in common. */
interface Declaration extends Node {
  readonly type?: Node;
  readonly body?: Node;
  readonly members?: readonly Declaration[];
  readonly isTypeOnly?: boolean;
}

const pathOf = (file: string) => fileURLToPath(new URL(`../../${file}`, import.meta.url));

export function readEntryPoints(): EntryPoint[] {
  return mapEntryPoints(({ name, text, symbols }, checker) => ({
    name,
    comment: uncommented(/^\/\*\*[^]*?\*\//.exec(text)?.[0] ?? ""),
    exports: symbols.map((one) => exportOf(one, checker)),
  }));
}

interface Module {
  readonly name: string;
  readonly text: string;
  readonly symbols: readonly Named[];
}

export function mapEntryPoints<T>(read: (module: Module, checker: Checker) => T): T[] {
  const manifest = JSON.parse(readFileSync(pathOf("package.json"), "utf8")) as {
    exports: Record<string, { default?: { types: string } }>;
  };
  const api = new API({ cwd: pathOf("") });
  try {
    const openProjects = [pathOf("test/reference/entry-points.json")];
    const [project] = api.createSnapshot({ openProjects }).getProjects();
    return Object.entries(manifest.exports).flatMap(([key, target]) => {
      const built = target.default?.types;
      if (built === undefined) return [];
      const path = pathOf(built.replace("./dist/", "src/").replace(/\.d\.ts$/, ".ts"));
      const file = project?.program.getSourceFile(path);
      const module = file && project?.checker.getSymbolAtLocation(file);
      if (!project || !module) throw new Error(`${path} is not in entry-points.json.`);
      const { checker } = project;
      const symbols = checker.getExportsOfModule(module);
      return [read({ name: `skein${key.slice(1)}`, text: file.text, symbols }, checker)];
    });
  } finally {
    api.close();
  }
}

function exportOf(exported: Named, checker: Checker): Export {
  const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  const nodes = declarationsOf(symbol);
  const [node] = nodes;
  if (!node) throw new Error(`${exported.name} has no declaration.`);
  const base = { name: exported.name, place: placeOf(node), comments: commentsOf(nodes) };
  if (symbol.flags & SymbolFlags.Function)
    return { ...base, kind: "function", declaration: signaturesOf(nodes), members: [] };
  const isConstant = (symbol.flags & SymbolFlags.Variable) !== 0;
  const type = isConstant
    ? checker.getTypeOfSymbol(symbol)
    : checker.getDeclaredTypeOfSymbol(symbol);
  const members = type && isRecord(type, checker) ? membersOf(type, node, checker) : [];
  if (isConstant) {
    const written = node.type?.getText() ?? (members.length > 0 ? "" : typeText(type, checker));
    const declaration = written && `const ${exported.name}: ${written}`;
    return { ...base, kind: "constant", declaration, members: node.type ? [] : members };
  }
  if (symbol.flags & SymbolFlags.Class)
    return { ...base, kind: "class", declaration: constructorOf(exported, node), members };
  // A schema or a table is no help to the reader, so the compiler spells out what follows from it.
  const isDerived = /\btypeof\b/.test(node.type?.getText() ?? "");
  const source = isDerived
    ? `type ${exported.name} = ${typeText(type, checker)};`.replaceAll(/(.{70,}?) \| /g, "$1\n  | ")
    : node.getText().replace(/^export /, "");
  return { ...base, kind: "type", declaration: members.length > 0 ? "" : source, members };
}

/** A program cannot construct a class that is exported only as a type. */
function constructorOf(exported: Named, { members = [] }: Declaration): string {
  const statement: Declaration | undefined = declarationsOf(exported).map(statementOf)[0];
  const signature = signaturesOf(members.filter(({ kind }) => kind === SyntaxKind.Constructor));
  if (statement?.isTypeOnly || !signature.startsWith("constructor")) return "";
  return signature.replace("constructor", `new ${exported.name}`);
}

function isRecord(type: Type, checker: Checker): boolean {
  if (type.isIntersectionType()) return type.getTypes().every((one) => isRecord(one, checker));
  return type.isObjectType() && !checker.isArrayLikeType(type);
}

function membersOf(type: Type, owner: Node, checker: Checker): Member[] {
  return checker.getPropertiesOfType(type).flatMap((symbol) => {
    const nodes = declarationsOf(unmapped(symbol, owner, checker));
    const [node] = nodes;
    // The compiler's names for symbols begin with two underscores.
    if (/^(#|__)/.test(symbol.name) || (node && isForeign(node))) return [];
    const isMethod =
      node?.kind === SyntaxKind.MethodDeclaration || node?.kind === SyntaxKind.MethodSignature;
    const written = isMethod ? signaturesOf(nodes) : node?.type?.getText();
    const text = written ?? typeText(checker.getTypeOfSymbol(symbol), checker);
    return {
      name: symbol.name,
      isOptional: (symbol.flags & SymbolFlags.Optional) !== 0,
      isMethod,
      place: node ? placeOf(node) : "",
      ownerPlace: node ? placeOf(statementOf(node)) : "",
      comments: commentsOf(nodes),
      declaration: text,
    };
  });
}

/** The client's reads are mapped from `PresentClient`, and a mapped member has no declaration of its own. */
function unmapped(member: Named, owner: Node, checker: Checker): Named {
  if (member.declarations.length > 0) return member;
  const present = checker.resolveName("PresentClient", SymbolFlags.Type, owner);
  const type = present && checker.getDeclaredTypeOfSymbol(present);
  return (type && checker.getPropertyOfType(type, member.name)) ?? member;
}

function declarationsOf(symbol: Named): Declaration[] {
  return symbol.declarations.flatMap((handle) => handle.resolve() ?? []);
}

/** Members that come from the platform, such as those of `Error`, have their own documentation. */
const isForeign = (node: Node) => /node_modules|^bundled:/.test(node.getSourceFile().fileName);

const placeOf = (node: Node): string => `${node.getSourceFile().fileName}:${node.pos}`;

function statementOf(node: Node): Node {
  return node.parent.kind === SyntaxKind.SourceFile ? node : statementOf(node.parent);
}

/** The overloads of a function, or its only signature. */
function signaturesOf(nodes: readonly Declaration[]): string {
  const overloads = nodes.filter(({ body }) => !body);
  const signatures = (overloads.length > 0 ? overloads : nodes).map((node) => {
    const { text } = node.getSourceFile();
    const signature = text.slice(node.getStart(), node.body?.pos ?? node.end);
    const indented = node.parent.kind === SyntaxKind.SourceFile ? "\n" : "\n  ";
    return signature.replaceAll(indented, "\n").replaceAll(/^(export )?(async )?\*?|;$/g, "");
  });
  return [...new Set(signatures)].join("\n");
}

function commentsOf(nodes: readonly Node[]): string[] {
  const comments = nodes.map((node) => {
    const isVariable = node.kind === SyntaxKind.VariableDeclaration;
    const { jsDoc } = isVariable ? statementOf(node) : node;
    const last = jsDoc?.at(-1);
    return last ? uncommented(node.getSourceFile().text.slice(last.pos, last.end)) : "";
  });
  return [...new Set(comments)].filter((comment) => comment !== "");
}

function uncommented(comment: string): string {
  return comment
    .replaceAll(/^[^]*?\/\*\* ?|\s*\*\/$/g, "")
    .replaceAll(/^ *\* ?/gm, "")
    .trim();
}

/** Writes a type that the source does not spell out. A nested object shows only the names of its members. */
function typeText(type: Type | undefined, checker: Checker): string {
  if (!type) return "unknown";
  if (type.isUnionType() && !(type.flags & TypeFlags.Boolean)) {
    const texts = new Set(type.getTypes().map((one) => typeText(one, checker)));
    texts.delete("never");
    return [...texts].join(" | ").replace("false | true", "boolean");
  }
  if (type.isTypeReference() && checker.isArrayType(type)) {
    const item = typeText(checker.getTypeArguments(type)[0], checker);
    return item.includes(" | ") ? `(${item})[]` : `${item}[]`;
  }
  const text = oneLine(checker.typeToString(type));
  const names = text.includes("{") && !text.includes("=>") ? checker.getPropertiesOfType(type) : [];
  if (names.length > 0) return `{ ${names.map(({ name }) => name).join(", ")} }`;
  return text.includes("...") && !text.includes("=>") ? "object" : text;
}
