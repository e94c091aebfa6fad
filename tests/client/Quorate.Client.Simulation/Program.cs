using System.Diagnostics;
using System.Globalization;
using Quorate.Client.Simulation.Core;
using Quorate.Client.Simulation.Joining;
using Quorate.Client.Simulation.Runs;

const string Usage = """
    usage:
      --seeds N [--first-seed S]     Run N seeds. The default first seed is random, and is printed.
      --minutes M [--first-seed S]   Run seeds for M minutes.
      --seed S                       Run one seed, and print one line per event.
      --joining                      Simulate members that join, lose disks and are replaced, instead of client programs.
                                     In every fourth seed, a careless operator restores and recovers the cluster.
      --spares                       Simulate spares that replace destroyed hosts. --joining does so in every eighth seed.
      --moving                       Replace all members under running programs, and give their addresses to another cluster.
      --twice                        Run each seed twice, and check that both runs are identical.
      --until-found                  Stop at the first seed that fails.
    """;

var words = new Queue<string>(args);
int seeds = 0, first = Random.Shared.Next(1, 1_000_000_000);
double minutes = 0;
bool isTraced = false, isTwice = false, stopsAtFinding = false, isJoining = false, hasSpares = false, isMoving = false;
while (words.TryDequeue(out string? word))
{
    bool isValid = word switch
    {
        "--seeds" => int.TryParse(Next(), out seeds),
        "--minutes" => double.TryParse(Next(), CultureInfo.InvariantCulture, out minutes),
        "--first-seed" => int.TryParse(Next(), out first),
        "--seed" => isTraced = int.TryParse(Next(), out first),
        "--joining" => isJoining = true,
        "--spares" => hasSpares = true,
        "--moving" => isMoving = true,
        "--twice" => isTwice = true,
        "--until-found" => stopsAtFinding = true,
        _ => false,
    };
    if (!isValid)
    {
        Console.Error.WriteLine($"{word} is unknown, or its value is no number\n{Usage}");
        return 2;
    }
}

seeds = isTraced ? 1 : seeds;
if (seeds <= 0 && minutes <= 0)
{
    Console.Error.WriteLine(Usage);
    return 2;
}

// The rest of the program runs on the only thread of the thread pool.
await Task.Yield();
Console.WriteLine($"first seed {first}");
var watch = Stopwatch.StartNew();
List<string> brokenRules = [];
Dictionary<string, int> totals = [];
(int count, TimeSpan simulated) = (0, TimeSpan.Zero);
for (; (count < seeds || watch.Elapsed.TotalMinutes < minutes) && !(stopsAtFinding && brokenRules.Count > 0); count++)
{
    (Finding? finding, ulong hash) = await RunAsync(first + count);
    if (isTwice && (await RunAsync(first + count)).Hash != hash)
    {
        finding = new Finding("two runs of a seed differ", "something does not depend on the seed alone");
    }

    if (finding is not null)
    {
        Console.WriteLine($"--seed {first + count}{(isJoining ? " --joining" : "")}{(hasSpares ? " --spares" : "")}"
            + $"{(isMoving ? " --moving" : "")}: {finding.Message}");
        brokenRules.Add(finding.Rule);
    }
}

foreach ((string rule, int times) in brokenRules.CountBy(rule => rule))
{
    Console.WriteLine($"{times,6} times: {rule}");
}

Console.WriteLine($"{count} seeds, {simulated.TotalHours:f1} simulated hours, "
    + string.Concat(totals.Select(total => $"{total.Value} {total.Key}, "))
    + $"{brokenRules.Count} findings, {watch.Elapsed.TotalSeconds:f0} s");
return brokenRules.Count > 0 ? 1 : 0;

string? Next() => words.TryDequeue(out string? value) ? value : null;

async Task<(Finding? Finding, ulong Hash)> RunAsync(int seed)
{
    Finding? found = null;
    TextWriter? lines = isTraced ? Console.Out : null;
    IRun run = isJoining switch
    {
        _ when isMoving => new MovingRun(seed, lines),
        _ when hasSpares || (isJoining && seed % 8 == 1) => new SpareRun(seed, lines),
        true when seed % 4 == 0 => new CarelessRun(seed, lines),
        true => new JoiningRun(seed, lines),
        false => new ClientRun(seed, lines),
    };
    using (run)
    {
        try
        {
            await run.RunAsync();
        }
        catch (Exception error)
        {
            found = error as Finding ?? new Finding("an unexpected exception", error.ToString());
        }
    }

    await World.SettleAsync();
    simulated += run.World.Now;
    foreach ((string what, int times) in run.Counts)
    {
        totals[what] = totals.GetValueOrDefault(what) + times;
    }

    return (found, run.World.Trace.Hash);
}
