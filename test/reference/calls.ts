// Asks the compiler for every call that a program can reach from the package's exports, and for its parameters.

import { SignatureKind, SymbolFlags, TypeFlags } from "typescript/sync";
import type { Checker, Signature, Symbol as Named, Type } from "typescript/sync";
import { mapEntryPoints } from "./exports.ts";

export interface PublicCall {
  /** An entry point such as "skein/client", or a type such as "JobHandle". */
  readonly owner: string;
  readonly name: string;
  /** Those of all overloads, merged. */
  readonly parameters: readonly Parameter[];
}

export interface Parameter {
  readonly name: string;
  readonly isOptional: boolean;
  readonly kind:
    | "string"
    | "number"
    | "boolean"
    | "function"
    | "options"
    | "list"
    | "record"
    | "data";
  /** Of options, or of each item of a list. */
  readonly fields: readonly Parameter[];
}

/** Follows results and properties from the exported values, and from the types named in `alsoFrom`. */
export function readPublicCalls(alsoFrom: readonly string[], stopAt: readonly string[]) {
  const calls = new Map<string, PublicCall>();
  const seen = new Set(stopAt);
  mapEntryPoints(({ name: entryPoint, symbols }, checker) => {
    const visitMember = (owner: string, name: string, type: Type | undefined) => {
      const signatures = variantsOf(type, checker).flatMap((one) => callsOf(one, checker));
      if (signatures.length === 0) return visit(type, `${owner}.${name}`);
      calls.set(`${owner}.${name}`, { owner, name, parameters: parametersOf(signatures, checker) });
      for (const one of signatures)
        visit(checker.getReturnTypeOfSignature(one), `${owner}.${name}()`);
    };
    const visit = (given: Type | undefined, path: string): void => {
      for (const type of variantsOf(given, checker)) {
        const name = nameOf(type) ?? path;
        if (name === "Promise" && type.isTypeReference())
          visit(checker.getTypeArguments(type)[0], path);
        // Views are data, and large.
        if (seen.has(name) || /View$|^Json$/.test(name) || path.split(".").length > 3) continue;
        seen.add(name);
        for (const member of ownMembers(type, checker))
          visitMember(name, member.name, checker.getTypeOfSymbol(member));
      }
    };
    if (seen.has(entryPoint)) return;
    for (const exported of symbols) {
      const symbol = checker.getAliasedSymbol(exported);
      if (symbol.flags & SymbolFlags.Class || alsoFrom.includes(symbol.name))
        visit(checker.getDeclaredTypeOfSymbol(symbol), symbol.name);
      else if (symbol.flags & SymbolFlags.Value)
        visitMember(entryPoint, exported.name, checker.getTypeOfSymbol(symbol));
    }
  });
  return [...calls.values()];
}

const callsOf = (type: Type, checker: Checker) =>
  checker.getSignaturesOfType(type, SignatureKind.Call);

function nameOf(type: Type): string | undefined {
  const name = (type.getAliasSymbol() ?? type.getSymbol())?.name;
  return name === undefined || /^(__|(Readonly|Required|Pick|Omit|Record)$)/.test(name)
    ? undefined
    : name;
}

function variantsOf(given: Type | undefined, checker: Checker): Type[] {
  if (!given || given.flags & (TypeFlags.Undefined | TypeFlags.Null | TypeFlags.Never)) return [];
  if (given.isUnionType()) return given.getTypes().flatMap((one) => variantsOf(one, checker));
  const bound =
    given.flags & TypeFlags.Instantiable ? checker.getBaseConstraintOfType(given) : undefined;
  return bound && bound !== given ? variantsOf(bound, checker) : [given];
}

/** Omits symbols, private fields and the members of the runtime's own types. */
function ownMembers(type: Type, checker: Checker): Named[] {
  if (!(type.isObjectType() || type.isIntersectionType()) || checker.isArrayLikeType(type))
    return [];
  const isForeign = ({ declarations: [first] }: Named) =>
    /node_modules|^bundled:/.test(first?.path ?? "");
  return checker
    .getPropertiesOfType(type)
    .filter((one) => !/^(#|__)/.test(one.name) && !isForeign(one));
}

function parametersOf(signatures: readonly Signature[], checker: Checker): Parameter[] {
  const all: { name: string; types: Type[] }[] = [];
  for (const signature of signatures) {
    const symbols = signature.getParameters();
    for (const [at, symbol] of symbols.entries()) {
      const type = checker.getTypeOfSymbol(symbol);
      const isRest = signature.hasRestParameter && at === symbols.length - 1;
      const [tuple] = isRest ? variantsOf(type, checker) : [];
      const types = tuple?.isTypeReference() ? checker.getTypeArguments(tuple) : [type];
      for (const [i, one] of types.entries())
        if (one) (all[at + i] ??= { name: symbol.name, types: [] }).types.push(one);
    }
  }
  return all.map(({ name, types }) => parameterOf(name, types, checker, 0));
}

const depthMax = 4;

function parameterOf(
  name: string,
  given: readonly Type[],
  checker: Checker,
  depth: number,
): Parameter {
  const types = given.flatMap((one) => variantsOf(one, checker));
  const isOptional = given.some(
    (one) => one.isUnionType() && one.getTypes().some(({ flags }) => flags & TypeFlags.Undefined),
  );
  const as = (kind: Parameter["kind"], fields: readonly Parameter[] = []) => ({
    name,
    isOptional,
    kind,
    fields,
  });
  const has = (flags: TypeFlags) => types.some((one) => one.flags & flags);
  const isValue = (type: Type) =>
    /^(Task|Limit|Topic|Skein|Ref|OutputsRef|StandardSchemaV1|MessageSchema|StoredFile|TypeOnly)$/.test(
      nameOf(type) ?? "",
    );
  if (depth > depthMax || types.some(isValue) || has(TypeFlags.Unknown | TypeFlags.Any))
    return as("data");
  if (types.every((one) => callsOf(one, checker).length > 0)) return as("function");
  const members = new Map<string, Type[]>();
  for (const member of types.flatMap((one) => ownMembers(one, checker))) {
    const type = checker.getTypeOfSymbol(member);
    if (type) members.set(member.name, [...(members.get(member.name) ?? []), type]);
  }
  const fields = [...members].map(([field, own]) => parameterOf(field, own, checker, depth + 1));
  if (fields.length > 0) return as("options", fields);
  const list = types.find((one) => /Array$|^Iterable$/.test(nameOf(one) ?? ""));
  if (list?.isTypeReference()) {
    const item = parameterOf(name, checker.getTypeArguments(list).slice(0, 1), checker, depth);
    if (item.kind === "options") return as("list", item.fields);
  }
  if (
    types.every(
      (one) =>
        checker.getIndexInfosOfType(one).length > 0 &&
        !checker.isArrayLikeType(one) &&
        one.isObjectType(),
    )
  )
    return as("record");
  if (has(TypeFlags.NumberLike)) return as("number");
  if (has(TypeFlags.StringLike)) return as("string");
  return as(has(TypeFlags.BooleanLike) ? "boolean" : "data");
}
