// Prints one Markdown table of stories by release, with the first cause of each failure. Its argument is the folder of
// reports that story-results.mjs reads.
import { readStoryResults } from './story-results.mjs';

const results = readStoryResults(process.argv[2]);
const [releases, stories] = ['release', 'story'].map(key => [...new Set(results.map(result => result[key]))]);

const row = cells => `| ${cells.join(' | ')} |`;
const table = chosen => [
  row(['story', ...releases]),
  row(['---', ...releases.map(() => '---')]),
  ...chosen.map(story => row([story, ...results.filter(result => result.story === story).map(({ markdown }) => markdown)])),
];
const unproven = stories.filter(story => results.some(result => result.story === story && result.isUnproven));
const proven = stories.filter(story => !unproven.includes(story));
console.log(['## Stories on real StarRocks', '', ...(results.length === 0 ? ['No job has left a report.'] : table(proven))].join('\n'));
if (unproven.length > 0) console.log(['', '### Never passed before, and not needed for a release', '', ...table(unproven)].join('\n'));
