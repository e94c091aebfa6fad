using System.Diagnostics;
using System.Globalization;
using Quorate.Fuzzing.Engine;
using Quorate.Fuzzing.Targets;

// dotnet run --project tests/server/Quorate.Fuzzing -c Release --
//     [--inputs N] [--seconds N] [--seed N] [--keep DIRECTORY] [TARGET]...
// Feeds mutated inputs to every parser of untrusted data. Exits with 1 if it finds a bug.
long inputs = 10_000_000;
double seconds = double.MaxValue;
int seed = Random.Shared.Next();
string? keep = null;
var chosen = new List<string>();
for (int i = 0; i < args.Length; i++)
{
    switch (args[i])
    {
        case "--inputs": inputs = long.Parse(args[++i], CultureInfo.InvariantCulture); break;
        case "--seconds": seconds = double.Parse(args[++i], CultureInfo.InvariantCulture); break;
        case "--seed": seed = int.Parse(args[++i], CultureInfo.InvariantCulture); break;
        case "--keep": keep = args[++i]; break;
        default: chosen.Add(args[i]); break;
    }
}

Target[] all =
[
    new RaftTarget(), new PeerStreamTarget(), new SnapshotFileTarget(), new GatewayTarget(), new OptionsTarget(),
    new RequestTarget(), new EntryTarget(), new WalTarget(), new DatabaseTarget(), new HpackTarget(), new Http2Target(),
];
Console.WriteLine($"seed {seed}");
bool found = false;
foreach (Target target in all.Where(target => chosen.Count == 0 || chosen.Contains(target.Name)))
{
    using var fuzzer = new Fuzzer(target, seed);
    long start = Stopwatch.GetTimestamp();
    fuzzer.Run(inputs, TimeSpan.FromSeconds(Math.Min(seconds, 1e9)));
    double took = Stopwatch.GetElapsedTime(start).TotalSeconds;
    Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
        $"{target.Name}: {fuzzer.Count} inputs in {took:f0} s, {fuzzer.Outcomes} outcomes, {fuzzer.Findings.Count} findings"));
    foreach ((string what, byte[] input) in fuzzer.Findings)
    {
        found = true;
        Console.WriteLine($"FINDING {target.Name}: {what}\n  {Convert.ToBase64String(input)}");
    }

    if (keep is not null)
    {
        Corpus.Append(keep, target.Name, fuzzer.New.OrderBy(input => input.Length).Take(100));
    }
}

return found ? 1 : 0;
