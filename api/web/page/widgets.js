// Small views and text formats that several panels share.
import {h} from './dom.js';

/** @typedef {import('./model.js').Item} Item */

const ICONS = {
  ok: 'M3.5 8.5l3 3 6-7',
  bad: 'M4 4l8 8M12 4l-8 8',
  warn: 'M8 2.2l6.3 11.3H1.7zM8 6.8v2.7M8 11.6v.1',
  idle: 'M4 8h8',
  lock: 'M3.5 7.5h9v6h-9zM5.5 7.5V5a2.5 2.5 0 0 1 5 0v2.5',
  theme: 'M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2v12M10 3.5v9M12 5v6',
};

/** @param {keyof typeof ICONS} name */
export function icon(name) {
  return h('svg', {class: `icon ${name}`, viewBox: '0 0 16 16', 'aria-hidden': 'true'},
    h('path', {d: ICONS[name]}));
}

/**
 * Shows a state by a shape and a word, as well as by color.
 * @param {Item} item
 */
export function badge(item) {
  return h('span', {class: `badge ${item.level}`}, icon(item.level), item.status);
}

/**
 * Returns a button that selects the item.
 * @param {Item} item
 */
export function link(item) {
  return h('button', {key: item.ref, type: 'button', class: `link ${item.level}`,
    'data-ref': item.ref}, item.level === 'bad' && icon('bad'),
  item.level === 'warn' && icon('warn'), item.name);
}

/**
 * Sets the commands of a sentence, which are in backquotes, as code.
 * @param {string} text
 */
export function prose(text) {
  const parts = text.split('`');
  if (parts.length % 2 === 0) return [text];
  return parts.map((part, index) => (index % 2 ? h('code', {}, part) : part));
}

/** @param {string} text */
export function remedy(text) {
  return text && h('p', {class: 'remedy'}, h('b', {}, 'Remedy: '), prose(text));
}

/** @param {import('./types.js').Subnet} subnet @returns {number} from 0 to 1 */
export function fullness(subnet) {
  return subnet.size ? 1 - subnet.free / subnet.size : 0;
}

/** @param {number} share from 0 to 1 */
export function meter(share) {
  const percent = share > 0 ? Math.max(share * 100, 2) : 0;
  return h('svg', {class: 'meter', 'aria-hidden': 'true'},
    h('rect', {width: `${percent.toFixed(1)}%`, height: '100%'}));
}

/** @param {import('./types.js').Subnet} subnet */
export function usageText(subnet) {
  if (!subnet.size) return 'unknown';
  // The size of an IPv6 subnet is too long to read.
  return `${number(subnet.used)} ${subnet.size < 1e9 ? `of ${number(subnet.size)}` : 'in use'}`;
}

/** @param {number} microseconds 0 if unknown */
export function roundTrip(microseconds) {
  if (!microseconds) return '';
  return `${(microseconds / 1000).toFixed(microseconds < 10000 ? 1 : 0)} ms`;
}

/** @param {import('./model.js').Route} route */
export function routeText({via, data}) {
  return [via, roundTrip(data.roundTripUs), data.lossPercent && `${data.lossPercent}% loss`]
    .filter(Boolean).join(', ');
}

/**
 * Drops the ID at the end of the name of a task's container or of a global task.
 * @param {string} name
 */
export function withoutId(name) {
  return name.replace(/\.[0-9a-z]{25}$/, '');
}

const NUMBER = new Intl.NumberFormat('en');
const CLOCK = new Intl.DateTimeFormat('en-GB', {timeStyle: 'medium'});
const DAY = new Intl.DateTimeFormat('en-GB', {day: 'numeric', month: 'short'});

/** @param {number} value */
export function number(value) {
  return NUMBER.format(value);
}

/** @param {number} count @param {string} noun */
export function counted(count, noun) {
  return `${number(count)} ${noun}${count === 1 ? '' : 's'}`;
}

/**
 * Returns the local time, with the day unless it is today.
 * @param {number} milliseconds
 */
export function clock(milliseconds) {
  const day = DAY.format(milliseconds);
  return (day === DAY.format(Date.now()) ? '' : `${day} `) + CLOCK.format(milliseconds);
}
