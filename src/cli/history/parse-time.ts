import { InvalidArgumentError } from 'commander';
import { parseDuration } from '../../config/values.ts';
import { formatOffset, localOffsetOf, offsetsOf } from './time-zones.ts';

type Fields = Readonly<Partial<Record<string, string>>>;

const MONTHS =
  'JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER'.split(
    ' ',
  );
const WEEKDAYS = 'SUNDAY MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY'.split(' ');

const WEEKDAY = '(?:(?<weekday>[A-Z]{3,9}),? )?';
const YEAR = String.raw`(?<year>\d{4})`;
const MONTH = '(?<month>[A-Z]{3,9})';
const DAY = String.raw`(?<day>\d\d?)`;
const SECOND = String.raw`(?<second>\d\d)(?:[.,](?<fraction>\d+))?`;
const CLOCK = String.raw`(?<hour>\d\d?)(?::(?<minute>\d\d)(?::${SECOND})?)?(?: ?(?<half>[AP]M))?`;
const ZONE = String.raw`(?: ?(?<zone>(?:UTC|GMT)?[+-][\d:]+|[A-Z]{1,5}))?`;
/** Go and JavaScript repeat an offset as a name, and Go may add its monotonic clock. */
const REMARK = String.raw`(?:(?<=[+-]\d{4}) (?:[A-Z]{3,5}|[+-]\d+|\([^()]+\))(?: M=[+-][\d.]+)?)?`;

/** No layout has a day and a month as numbers before the year, because their order varies. */
const LAYOUTS: readonly RegExp[] = [
  // RFC 3339, Go's time.String(), systemd
  String.raw`${YEAR}[-/](?<month>\d\d)[-/]${DAY}[T ]${CLOCK}${ZONE}`,
  // ISO 8601's basic format
  String.raw`${YEAR}(?<month>\d\d)(?<day>\d\d)T(?<hour>\d\d)(?:(?<minute>\d\d)(?:${SECOND})?)?${ZONE}`,
  // `date`
  `${MONTH} ${DAY} ${CLOCK}${ZONE} ${YEAR}`,
  // `git log`
  `${MONTH} ${DAY} ${CLOCK} ${YEAR}${ZONE}`,
  // `date -R`, `date` in en_US with some releases of glibc, access logs
  `${DAY}[ /-]${MONTH}[ /-]${YEAR},?[ :]${CLOCK}${ZONE}`,
  // JavaScript
  `${MONTH} ${DAY},? ${YEAR},? ${CLOCK}${ZONE}`,
].map(layout => new RegExp(`^${WEEKDAY}${layout}${REMARK}$`));

/** Seconds have up to 10 digits. Milli-, micro- and nanoseconds have 13, 16 and 19 since 2001. */
const UNIX_TIME = /^@(?:(\d{1,10})|(\d{10})((?:\d{3}){1,3}))(?:[.,](\d+))?$/;
const DAY_MS = 86_400_000;
const WHOLE_DAY = new RegExp(String.raw`^(?<date>TODAY|YESTERDAY|\d{4}-\d\d-\d\d)${ZONE}$`);
const TIME_OF_DAY = new RegExp(
  String.raw`^(?:(?<date>TODAY|YESTERDAY) )?(?=\d\d?:)${CLOCK}${ZONE}$`,
);

/**
 * Returns Unix milliseconds. The program prints times in UTC, so a time needs its zone unless that
 * is this host's zone too. A wrong guess would be off by hours.
 */
export function parseTime(text: string): number {
  const trimmed = text.trim().replaceAll(/\s+/g, ' ');
  const upper = trimmed.toUpperCase();
  const timeMs =
    relativeTime(trimmed) ?? unixTime(trimmed) ?? partialTime(upper) ?? calendarTime(upper);
  if (timeMs !== undefined) return timeMs;
  throw new InvalidArgumentError(
    'must be a time with its zone, such as 2026-03-01T14:05:00Z, "2026-03-01 15:05 +01" or the output of `date`; a Unix time, such as @1772373900; or how long ago, such as 90m.',
  );
}

function relativeTime(text: string): number | undefined {
  if (/^now$/i.test(text)) return Date.now();
  const duration = text
    .replace(/^-| ago$/i, '')
    .replace(/^an? /i, '1')
    .replaceAll(/(?<=[a-z])(?:,? and|,) /gi, ' ');
  // A bare number is more likely a revision than a number of seconds.
  const seconds = /[a-z]$/i.test(duration) ? parseDuration(duration) : undefined;
  return seconds === undefined ? undefined : Math.max(0, Math.floor(Date.now() - seconds * 1_000));
}

function unixTime(text: string): number | undefined {
  const match = UNIX_TIME.exec(text);
  if (match === null) return undefined;
  const [, seconds, leading, trailing, fraction] = match;
  return Number(seconds ?? leading) * 1_000 + Number(millisecondsOf(trailing ?? fraction));
}

/** A date alone means its midnight, and a time of day alone its last occurrence. */
function partialTime(text: string): number | undefined {
  const fields = (WHOLE_DAY.exec(text) ?? TIME_OF_DAY.exec(text))?.groups;
  if (fields === undefined) return undefined;
  const { date, zone = 'Z', hour = '0' } = fields;
  const nowMs = Date.now();
  const [offsetMs = 0] = offsetsOf(zone, nowMs);
  const on = (isoDate: string): number => {
    const [year, month, day] = isoDate.split('-');
    return timeOf({ ...fields, year, month, day, hour });
  };
  const daysAgo = (days: number): number =>
    on(new Date(nowMs + offsetMs - days * DAY_MS).toISOString().slice(0, 10));
  if (date === undefined) return daysAgo(daysAgo(0) > nowMs ? 1 : 0);
  return /^\d/.test(date) ? on(date) : daysAgo(date === 'TODAY' ? 0 : 1);
}

function calendarTime(text: string): number | undefined {
  const fields = LAYOUTS.map(layout => layout.exec(text)?.groups).find(Boolean);
  return fields && timeOf(fields);
}

function timeOf(fields: Fields): number {
  const clockMs = clockOf(fields);
  const { zone } = fields;
  const spelledWith = (offsets: readonly number[]): string => {
    const clock = new Date(clockMs).toISOString().replace(/(\.000)?Z$/, '');
    return [...new Set(offsets.map(formatOffset))].map(each => clock + each).join(' or ');
  };
  const usual = [0, localOffsetOf(clockMs)];
  if (zone === undefined && usual.every(offsetMs => offsetMs === 0)) return clockMs;
  if (zone === undefined)
    throw new InvalidArgumentError(`must be a time with its zone, such as ${spelledWith(usual)}.`);
  const offsets = offsetsOf(zone, clockMs);
  const [offsetMs] = offsets;
  if (offsetMs === undefined)
    throw new InvalidArgumentError(
      `The zone ${zone} is unknown. Give an offset, as in ${spelledWith(usual)}.`,
    );
  if (offsets.length > 1)
    throw new InvalidArgumentError(`The zone ${zone} is ambiguous. Write ${spelledWith(offsets)}.`);
  return clockMs - offsetMs;
}

/** Reads the date and the time as if they were UTC. Throws if they do not exist. */
function clockOf(fields: Fields): number {
  const { weekday, year, month = '', day = '', minute = '00', second = '00', half } = fields;
  const monthNumber = Number(month) || MONTHS.findIndex(name => name.startsWith(month)) + 1;
  const date = `${year}-${twoDigits(monthNumber)}-${twoDigits(day)}`;
  const shown = Number(fields.hour);
  const hour = half === undefined ? shown : (shown % 12) + (half === 'PM' ? 12 : 0);
  const time = `${twoDigits(hour)}:${minute}:${second}.${millisecondsOf(fields.fraction)}`;
  const clockMs = Date.parse(`${date}T${time}Z`);
  const midnight = new Date(`${date}T00:00Z`);
  // Date.parse takes February 30 for a day in March.
  const isDate = midnight.getUTCDate() === Number(day);
  if (Number.isNaN(clockMs) || !isDate || (half !== undefined && (shown < 1 || shown > 12)))
    throw new InvalidArgumentError('That date or time of day does not exist.');
  if (weekday !== undefined && !WEEKDAYS[midnight.getUTCDay()]?.startsWith(weekday))
    throw new InvalidArgumentError(`That is the wrong day of the week for ${date}.`);
  return clockMs;
}

function millisecondsOf(fraction = ''): string {
  return fraction.padEnd(3, '0').slice(0, 3);
}

function twoDigits(value: string | number): string {
  return String(value).padStart(2, '0');
}
