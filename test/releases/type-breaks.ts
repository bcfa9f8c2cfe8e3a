/**
 * Compares the types of a release with today's, for what would stop a program from compiling.
 *
 * A program reads what the package gives, and makes what the package takes: options, configurations, stores, callbacks.
 * So the walk begins at each export, and changes direction at each parameter. Plain assignability would not do: it
 * accepts an option that is gone, and refuses a new kind of event, which is no break.
 */
import {
  type Checker,
  ModifierFlags,
  type Signature,
  SignatureKind,
  type Symbol as TypeSymbol,
  SymbolFlags,
  type Type,
  TypeFlags,
  type TypeReference,
} from "typescript/unstable/sync";

/** What a program does with a value of the type. */
type Use = "reads" | "makes";
const opposite = { reads: "makes", makes: "reads" } as const;

/** The exports of all entries by name, such as `patina/core Store`. */
export type Exports = ReadonlyMap<string, TypeSymbol>;

/** @returns one line for each break, beginning with the export or the named type in which it is. */
export function typeBreaks(checker: Checker, released: Exports, today: Exports): string[] {
  return new Comparison(checker, released, today).breaks;
}

class Comparison {
  readonly breaks: string[] = [];
  readonly #checker: Checker;
  readonly #seen = new Set<string>();
  /** By the id of an exported type of the release: the type that has its name today. */
  readonly #named = new Map<
    number,
    { readonly name: string; readonly was: Type; readonly type: Type }
  >();
  /** The ids of the release's types that a program makes. */
  readonly #taken = new Set<number>();
  /** Whether the walk is within a class that is not exported. */
  #isInner = false;
  readonly #properties = new Map<number, Map<string, Property>>();
  readonly #text = remembered((type) => this.#checker.typeToString(type));
  readonly #kinds = remembered((type) => this.#findKinds(type));
  readonly #isAssignable = remembered((from) =>
    remembered((to) => this.#checker.isTypeAssignableTo(from, to)),
  );

  constructor(checker: Checker, released: Exports, today: Exports) {
    this.#checker = checker;
    const values: [path: string, was: Type, is: Type][] = [];
    for (const [path, was] of released) {
      const is = today.get(path);
      for (const meaning of [SymbolFlags.Type, SymbolFlags.Value]) {
        if ((was.flags & meaning) === 0) continue;
        if (is === undefined || (is.flags & meaning) === 0) this.breaks.push(`${path} is gone`);
        else if (meaning === SymbolFlags.Value)
          values.push([was.name, this.#typeOf(was), this.#typeOf(is)]);
        else {
          const before = checker.getDeclaredTypeOfSymbol(was);
          const type = checker.getDeclaredTypeOfSymbol(is);
          if (before.id !== type.id)
            this.#named.set(before.id, { name: was.name, was: before, type });
        }
      }
    }
    for (const [path, was, is] of values) this.#compare(path, was, is, "reads");
    // A type that the package only takes may become wider; the others are compared as a program reads them.
    for (const [id, { name, was, type }] of this.#named)
      if (!this.#taken.has(id)) this.#compare(name, was, type, "reads");
  }

  #typeOf(symbol: TypeSymbol): Type {
    return this.#checker.getTypeOfSymbol(symbol) as Type;
  }

  #compare(at: string, was: Type, is: Type, use: Use): void {
    const key = `${was.id} ${is.id} ${use}`;
    if (was.id === is.id || this.#seen.has(key)) return;
    this.#seen.add(key);
    if (use === "makes") this.#taken.add(was.id);
    const named = this.#named.get(was.id);
    const path = named?.type.id === is.id ? named.name : at;
    if (named !== undefined && named.type.id !== is.id) {
      // A program may declare the value with the name of its type, which means today's.
      const [from, to] = use === "reads" ? [is, named.type] : [named.type, is];
      const { type } = named;
      const isGeneric = type.isClassOrInterface() && type.getLocalTypeParameters().length > 0;
      if (!isGeneric && !this.#checker.isTypeAssignableTo(from, to))
        this.breaks.push(`${at} does not fit ${named.name}`);
      this.#compare(named.name, was, named.type, use);
    }
    if (was.isUnionType() || is.isUnionType()) this.#unions(path, was, is, use);
    else if (isStructured(was) && isStructured(is)) this.#objects(path, was, is, use);
    else if (!(use === "reads" ? this.#fits(is, was) : this.#fits(was, is)))
      this.breaks.push(`${path} was ${this.#text(was)} and is ${this.#text(is)}`);
  }

  /** The release has its own brands, which go by their names. */
  #fits(from: Type, to: Type): boolean {
    // Type arguments are the program's choice.
    if ((to.flags & TypeFlags.Void) !== 0 || from.isTypeParameter() || to.isTypeParameter())
      return true;
    // Matching two unions asks this for every pair of their members.
    if (from.isStringLiteralType() && to.isStringLiteralType() && from.value !== to.value)
      return false;
    return this.#isAssignable(from)(to) || this.#text(from) === this.#text(to);
  }

  #unions(path: string, was: Type, is: Type, use: Use): void {
    const [before, now] = [membersOf(was), membersOf(is)];
    const added = new Set(now);
    for (const member of before) {
      const match = this.#match(member, now, use);
      const kind = this.#kinds(member)[0]?.[1];
      const where = kind === undefined ? path : `${path}(${this.#text(kind)})`;
      if (match !== undefined) {
        added.delete(match);
        this.#compare(where, member, match, use);
      } else if (use === "makes" || kind !== undefined || member.isStringLiteralType())
        this.breaks.push(`${path} cannot be ${this.#text(kind ?? member)} any more`);
    }
    if (use === "makes") return;
    // Programs must expect new kinds of events and new codes.
    const isKind = (type: Type): boolean =>
      type.isStringLiteralType() || type.isTemplateLiteralType() || this.#kinds(type).length > 0;
    for (const member of added) {
      if (isKind(member) && before.some(isKind)) continue;
      if (!before.some((one) => this.#fits(member, one)))
        this.breaks.push(`${path} can be ${this.#text(member)} now`);
    }
  }

  /** The member of today's union that stands for `was`: of the same kind, with the most properties in common. */
  #match(was: Type, now: readonly Type[], use: Use): Type | undefined {
    if (!isStructured(was)) {
      const fits = (is: Type): boolean =>
        (use === "reads" && this.#fits(is, was)) || this.#fits(was, is);
      return now.find(({ id }) => id === was.id) ?? now.find(fits);
    }
    const own = [...this.#propertiesOf(was)];
    const likeness = (is: Type): number => {
      const properties = this.#propertiesOf(is);
      const common = own.filter(([name]) => properties.has(name)).length;
      // Members may differ only in which properties they require.
      const isAsOptional = own.every(
        ([name, { isOptional }]) => properties.get(name)?.isOptional === isOptional,
      );
      // All arrays have the same properties.
      const isSameArray = isOfLibrary(was) && this.#text(was) === this.#text(is);
      return 2 * common - properties.size / 2 + Number(isSameArray) + Number(isAsOptional) / 4;
    };
    const isOfKind = (is: Type): boolean =>
      this.#kinds(was).every(([name, value]) => {
        const type = this.#propertiesOf(is).get(name)?.type;
        return type !== undefined && membersOf(value).some((one) => this.#fits(one, type));
      });
    const found = now.filter((is) => isStructured(is) && isOfKind(is));
    return found.length < 2 ? found[0] : found.sort((a, b) => likeness(b) - likeness(a))[0];
  }

  /** The properties that tell the members of a union apart, such as `type: "failed"`. */
  #findKinds(type: Type): [name: string, value: Type][] {
    if (!isStructured(type) || (isOfLibrary(type) && !this.#checker.isTupleType(type))) return [];
    return [...this.#propertiesOf(type)].flatMap(([name, { type }]) =>
      type.isBooleanLiteralType() || membersOf(type).every((one) => one.isStringLiteralType())
        ? [[name, type] as [string, Type]]
        : [],
    );
  }

  #propertiesOf(type: Type): Map<string, Property> {
    let known = this.#properties.get(type.id);
    if (known === undefined) {
      const symbols = this.#checker.getPropertiesOfType(type);
      const types = this.#checker.getTypeOfSymbol(symbols);
      known = new Map();
      for (const [i, { name, flags }] of symbols.entries())
        known.set(name, {
          type: types[i] as Type,
          isOptional: (flags & SymbolFlags.Optional) !== 0,
        });
      this.#properties.set(type.id, known);
    }
    return known;
  }

  #objects(path: string, was: Type, is: Type, use: Use): void {
    if (isOfLibrary(was) && isOfLibrary(is)) return this.#containers(path, was, is, use);
    const symbol = was.isClassOrInterface() ? was.getSymbol() : undefined;
    if (symbol === undefined || (symbol.flags & SymbolFlags.Class) === 0 || this.#named.has(was.id))
      return this.#members(path, was, is, use);
    // The promise covers `replica.membership` and `agent.node`, but not the machinery that these are made of.
    if (this.#isInner || symbol.name === "Engine") return;
    this.#isInner = true;
    this.#members(path, was, is, use);
    this.#isInner = false;
  }

  #members(path: string, was: Type, is: Type, use: Use): void {
    const [before, now] = [this.#propertiesOf(was), this.#propertiesOf(is)];
    // Only the package makes instances of a class with private fields.
    if (use === "makes" && [...before.keys()].some(isPrivate)) return;
    for (const [name, property] of before) {
      if (isPrivate(name)) continue;
      const today = now.get(name);
      const [from, to] = use === "reads" ? [today, property] : [property, today];
      if (today === undefined) this.breaks.push(`${path}.${name} is gone`);
      else if (from?.isOptional === true && to?.isOptional === false)
        this.breaks.push(`${path}.${name} is ${use === "reads" ? "optional" : "required"} now`);
      else this.#compare(`${path}.${name}`, property.type, today.type, use);
    }
    for (const [name, { isOptional }] of use === "makes" ? now : []) {
      if (!isOptional && !before.has(name)) this.breaks.push(`${path}.${name} is new and required`);
    }
    const checker = this.#checker;
    const indexes = checker.getIndexInfosOfType(is);
    for (const { keyType, valueType } of checker.getIndexInfosOfType(was)) {
      const index = indexes.find((one) => one.keyType.id === keyType.id);
      if (index === undefined) this.breaks.push(`${path}[${this.#text(keyType)}] is gone`);
      else this.#compare(`${path}[]`, valueType, index.valueType, use);
    }
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      const signatures = checker.getSignaturesOfType(was, kind).filter(isPublic);
      const today = signatures.length === 0 ? [] : checker.getSignaturesOfType(is, kind);
      for (const signature of signatures) this.#overloads(path, signature, today, use);
    }
  }

  /** Arrays, tuples, promises, maps and their like. */
  #containers(path: string, was: TypeReference, is: TypeReference, use: Use): void {
    const [before, now] = [was, is].map((type) => this.#checker.getTypeArguments(type));
    const [from, to] = use === "reads" ? [is, was] : [was, is];
    const wanted = this.#propertiesOf(to);
    const given = this.#propertiesOf(from);
    if ([...wanted].some(([name, { isOptional }]) => !isOptional && !given.has(name)))
      this.breaks.push(`${path} was ${this.#text(was)} and is ${this.#text(is)}`);
    else
      for (const [i, type] of (before ?? []).entries())
        this.#compare(`${path}[${i === 0 ? "" : i}]`, type, now?.[i] ?? now?.[0] ?? type, use);
  }

  /** One of today's overloads must do. Otherwise the breaks are those of the nearest. */
  #overloads(path: string, was: Signature, today: readonly Signature[], use: Use): void {
    const count = this.breaks.length;
    const seen = today.length > 1 ? [...this.#seen] : [];
    if (today.length === 0) this.breaks.push(`${path} cannot be called any more`);
    const attempts: string[][] = [];
    for (const [i, is] of today.entries()) {
      if (i > 0) {
        this.#seen.clear();
        for (const key of seen) this.#seen.add(key);
      }
      this.#signatures(path, was, is, use);
      if (this.breaks.length === count) return;
      attempts.push(this.breaks.splice(count));
    }
    this.breaks.push(...(attempts.sort((a, b) => a.length - b.length)[0] ?? []));
  }

  #signatures(path: string, was: Signature, is: Signature, use: Use): void {
    const checker = this.#checker;
    const [before, now] = [was.getParameters(), is.getParameters()];
    for (const [i, parameter] of before.entries()) {
      // A rest parameter may stand for several that had names.
      const today =
        is.hasRestParameter && !was.hasRestParameter
          ? checker.getParameterType(is, i)
          : now[i] && this.#typeOf(now[i]);
      const at = `${path}(${parameter.name})`;
      if (today === undefined) this.breaks.push(`${at} is gone`);
      else this.#compare(at, this.#typeOf(parameter), today, opposite[use]);
    }
    for (const parameter of use === "reads" && !is.hasRestParameter
      ? now.slice(before.length)
      : []) {
      if (!checker.isTypeAssignableTo(checker.getUndefinedType(), this.#typeOf(parameter)))
        this.breaks.push(`${path}(${parameter.name}) is new and required`);
    }
    const [gave, gives] = [was, is].map((one) => checker.getReturnTypeOfSignature(one) as Type);
    this.#compare(`${path}()`, gave as Type, gives as Type, use);
  }
}

interface Property {
  readonly type: Type;
  readonly isOptional: boolean;
}

/** Each question is a round trip to the compiler's process, and the walk repeats most of them many times. */
function remembered<T>(ask: (type: Type) => T): (type: Type) => T {
  const answers = new WeakMap<Type, T>();
  return (type) => {
    if (!answers.has(type)) answers.set(type, ask(type));
    return answers.get(type) as T;
  };
}

const membersOf = remembered((type): readonly Type[] =>
  type.isUnionType() ? type.getTypes() : [type],
);

/** Not so for a branded string. */
const isStructured = remembered((type): boolean =>
  type.isIntersectionType() ? type.getTypes().every(isStructured) : type.isObjectType(),
);

function isOfLibrary(type: Type): type is TypeReference {
  if (!type.isTypeReference()) return false;
  const file = type.getSymbol()?.declarations[0]?.path;
  return file === undefined || file.includes("/node_modules/");
}

function isPublic({ declaration }: Signature): boolean {
  const node = declaration?.resolve() as { readonly modifierFlags?: ModifierFlags } | undefined;
  return ((node?.modifierFlags ?? 0) & ModifierFlags.Private) === 0;
}

function isPrivate(name: string): boolean {
  return name.includes("#");
}
