// Generates the `config` part of the Helm chart's values schema from the option table. `npm run docs` writes it.
import { z } from 'zod';
import type { Option } from '../src/config/option.ts';
import { OPTIONS } from '../src/config/options.ts';

export const CHART_SCHEMA = 'deploy/helm/etcd-syncer/values.schema.json';

const CONFIG_PART = /^ {4}"config": \{\n[\s\S]*?^ {4}\},$/m;

/** Returns the schema with its `config` part replaced. The layout is the formatter's, so the result passes its check. */
export function withConfigSchema(schema: string): string {
  if (!CONFIG_PART.test(schema)) throw new Error(`${CHART_SCHEMA} has no "config" property`);
  const properties = Object.values(OPTIONS).map(
    option => `        "${option.flag}": ${schemaOf(option)}`,
  );
  const part = `    "config": {
      "$comment": "Generated from the option table by npm run docs.",
      "type": "object",
      "properties": {
${properties.join(',\n')}
      },
      "additionalProperties": false
    },`;
  return schema.replace(CONFIG_PART, () => part);
}

/** Accepts everything that the program accepts: it reads any scalar as text, and null as "not given". */
function schemaOf({ kind, schema }: Option): string {
  const words = wordsOf(schema);
  if (words === undefined) return `{ "$ref": "#/definitions/${kind}Option" }`;
  // The enum gives a readable error. The pattern admits other letter cases, for which JSON Schema has no flag.
  const anyCase = words.join('|').replaceAll(/[a-z]/g, c => `[${c}${c.toUpperCase()}]`);
  return `{
          "anyOf": [
            { "enum": [${words.map(word => `"${word}"`).join(', ')}, null] },
            {
              "type": "string",
              "pattern": "^(${anyCase})$"
            }
          ]
        }`;
}

/** The choices of an option that is declared with `word`. */
function wordsOf(schema: unknown): readonly string[] | undefined {
  if (schema instanceof z.ZodOptional) return wordsOf(schema.unwrap());
  const out: unknown = schema instanceof z.ZodPipe ? schema.out : undefined;
  return out instanceof z.ZodEnum ? out.options.map(String) : undefined;
}
