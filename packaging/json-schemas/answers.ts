/** The JSON Schemas of the HTTP API's answers, converted from their types. */
import { join } from "node:path";
import {
  API,
  type Checker,
  SymbolFlags,
  type Symbol as TypeSymbol,
  type Type,
  TypeFlags,
  type TypeReference,
} from "typescript/unstable/sync";

const project = join(import.meta.dirname, "../tsconfig.json");
const types = join(import.meta.dirname, "../../runtime/front/http/routes/answers.ts");
export const answerSchemasPath = types.replace(/\.ts$/, ".json");

export function answerSchemas(): Record<string, object> {
  const api = new API();
  try {
    const { checker, program } = api.updateSnapshot({ openProjects: [project] }).getProjects()[0]!;
    const module = checker.getSymbolAtLocation(program.getSourceFile(types)!)!;
    const answers = checker.getMemberInModuleExports(module, "Answers")!;
    return propertiesOf(checker, checker.getDeclaredTypeOfSymbol(answers), "");
  } finally {
    api.close();
  }
}

/** `Value`, as `exactText` writes it. */
const sqlValue = { type: ["null", "number", "string", "array"], items: { type: "integer" } };

/** @param written the declaration that the type comes from, since the compiler keeps no trace of `Integer` and `IsoTime` */
function schemaOf(checker: Checker, type: Type, written: string): object {
  const convert = (inner: Type): object => schemaOf(checker, inner, written);
  if (type.getAliasSymbol()?.name === "Value") return sqlValue;
  if (type.flags & TypeFlags.Null) return { type: "null" };
  if (type.flags & TypeFlags.NonPrimitive) return { type: "object" };
  if (type.flags & TypeFlags.Boolean) return { type: "boolean" };
  if (type.flags & TypeFlags.Number)
    return { type: /\bInteger\b/.test(written) ? "integer" : "number" };
  if (type.flags & TypeFlags.String)
    return { type: "string", ...(/\bIsoTime\b/.test(written) && { format: "date-time" }) };
  if (type.isBooleanLiteralType())
    return { type: "boolean", const: checker.typeToString(type) === "true" };
  if (type.isStringLiteralType()) return { type: "string", enum: [type.value] };
  if (type.isUnionType()) {
    const forms = type.getTypes().filter(({ flags }) => !(flags & TypeFlags.Undefined));
    if (forms.every((one) => one.isStringLiteralType()))
      return { type: "string", enum: forms.map(({ value }) => value) };
    return forms.length === 1 ? convert(forms[0]!) : { anyOf: forms.map(convert) };
  }
  if (checker.isArrayType(type))
    return { type: "array", items: convert(checker.getTypeArguments(type as TypeReference)[0]!) };
  if (!type.isObjectType() && !type.isIntersectionType())
    throw new Error(`JSON has no form for ${checker.typeToString(type)}, in ${written}`);
  const [index] = checker.getIndexInfosOfType(type);
  if (index) return { type: "object", additionalProperties: convert(index.valueType) };
  const isRequired = ({ flags }: TypeSymbol): boolean => !(flags & SymbolFlags.Optional);
  return {
    type: "object",
    properties: propertiesOf(checker, type, written),
    required: checker
      .getPropertiesOfType(type)
      .filter(isRequired)
      .map(({ name }) => name),
  };
}

function propertiesOf(checker: Checker, type: Type, written: string): Record<string, object> {
  const entries = checker.getPropertiesOfType(type).map((property) => {
    // The properties of a `Record` have no declarations of their own.
    const declared = property.declarations[0]?.resolve()?.getText() ?? written;
    const description = property.getDocumentationComment(checker).replaceAll("\n", " ");
    const schema = schemaOf(checker, checker.getTypeOfSymbol(property)!, declared);
    return [property.name, { ...(description !== "" && { description }), ...schema }] as const;
  });
  return Object.fromEntries(entries);
}
