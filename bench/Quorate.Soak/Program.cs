using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Grpc.Core;
using Quorate.Soak;

// A server under mixed load for a long time, with compaction and defragmentation running. Its memory must stay flat.
// Arguments: the program etcd, minutes (60), requests a second (1000), the file for the plot (soak.svg).
// With --churn, three members also get the visitors of Churn. Then their live heaps are judged, and timeouts only counted.
bool churns = args is ["--churn", ..];
args = churns ? args[1..] : args;
if (args.Length == 0)
{
    Console.Error.WriteLine("usage: bench/soak [--churn] ETCD [MINUTES] [REQUESTS-PER-SECOND] [PLOT.svg]");
    return 2;
}

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
double minutes = args.Length > 1 ? double.Parse(args[1]) : 60;
int rate = args.Length > 2 ? int.Parse(args[2]) : 1000;
string plot = args.Length > 3 ? args[3] : "soak.svg";
TimeSpan step = TimeSpan.FromSeconds(Math.Clamp(minutes * 60 / 240, churns ? 5 : 1, 15));
int members = churns ? 3 : 1;

// SIGTERM ends the run early, with a summary and without leaving members behind.
bool isStopped = false;
using var stopping = PosixSignalRegistration.Create(PosixSignal.SIGTERM, signal => signal.Cancel = isStopped = true);
Server[] servers =
    [.. Enumerable.Range(0, members).Select(each => new Server(args[0], each, members, churns ? Churn.Flags : []))];
try
{
    await using var load = new MixedLoad(servers, rate, churns);
    await load.StartAsync();
    var samples = new List<Sample>();
    Console.WriteLine(Sample.Heading);
    (TimeSpan cpu, var watch) = (CpuTime(), Stopwatch.StartNew());
    while (watch.Elapsed < TimeSpan.FromMinutes(minutes) && !isStopped && AllRun())
    {
        await Task.Delay(step);
        if (await load.TryMeasureAsync(watch.Elapsed) is { } sample)
        {
            samples.Add(sample);
            Console.WriteLine(sample);
        }
    }

    if (samples.Count > 0)
    {
        Plot.Write(plot, samples);
        Console.WriteLine($"{samples.Sum(sample => sample.Requests)} requests, {load.Visits} visitors, "
            + $"{samples[^1].Term - samples[0].Term} elections; "
            + (AllRun() ? $"load and members took {(CpuTime() - cpu) / watch.Elapsed:0.00} cores" : "a member has ENDED"));
    }

    // Visitors take about half an hour to fill a member's bounded records of recent calls and of its load.
    bool isFlat = churns ? Summary.LevelsOff(samples, Sample.LiveHeap, allowed: 0.05, warmUp: 2)
        : Summary.LevelsOff(samples, Sample.Resident, allowed: 0.2, warmUp: 1);
    return Summary.Accepts(load.Errors, toleratesTransient: churns) && isFlat && AllRun() ? 0 : 1;
}
catch (Exception error) when (error is RpcException or IOException)
{
    Console.Error.WriteLine(error.Message);
    return 1;
}
finally
{
    Array.ForEach(servers, server => server.Dispose());
}

bool AllRun() => !servers.Any(server => server.HasEnded);

TimeSpan CpuTime() => servers.Aggregate(Environment.CpuUsage.TotalTime, (sum, server) => sum + server.CpuTime);
