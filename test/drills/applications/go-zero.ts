import { parse } from 'yaml';
import { settingsAt } from './manual.ts';
import type { Library } from './registry.ts';

/** go-zero's publisher and subscriber. See clients/gozero.go. */
export const goZero: Library = {
  name: 'go-zero',
  longTtls: [],
  async command(place, role) {
    const { cities, programs } = place;
    const { Etcd } = parse(settingsAt(place, 'go-zero'));
    if (!cities.conditions.hasAuth) Etcd.User = '';
    return [programs.goClients, 'go-zero', role, cities.writeFile(JSON.stringify({ Etcd }))];
  },
};
