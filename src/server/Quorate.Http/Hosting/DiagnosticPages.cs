using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Text;

namespace Quorate.Http.Hosting;

/// <summary>
/// The pages under /debug/pprof/, which --enable-pprof enables (spec 06 §14.4). .NET cannot produce Go's profiles, so the pages
/// show comparable information about a .NET process as plain text.
/// </summary>
internal static class DiagnosticPages
{
    public const string Root = "/debug/pprof";

    private const int DefaultSeconds = 5;
    private const int MaxSeconds = 300;

    /// <summary>Handles a request. Returns false for an unknown page.</summary>
    public static async Task<bool> TryAnswerAsync(HttpContext context)
    {
        string path = context.Request.Path.Value ?? "";
        string? text = path[Root.Length..].Trim('/') switch
        {
            "" => Overview(),
            "heap" => Heap(context.Request.Query.ContainsKey("gc")),
            "profile" => await ProfileAsync(context).ConfigureAwait(false),
            "threads" or "threadcreate" => Threads(),
            "cmdline" => string.Join('\0', Secrets.Hide(Environment.GetCommandLineArgs())),
            _ => null,
        };
        if (text is null)
        {
            return false;
        }

        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        await context.Response.WriteAsync(text, context.RequestAborted).ConfigureAwait(false);
        return true;
    }

    private static string Overview()
    {
        using var process = System.Diagnostics.Process.GetCurrentProcess();
        var text = new StringBuilder();
        text.Append("Diagnostics of etcd (Quorate), process ").Append(Environment.ProcessId).Append("\n\n");
        Row(text, "up since",
            process.StartTime.ToUniversalTime().ToString("yyyy-MM-dd HH:mm:ss'Z'", CultureInfo.InvariantCulture));
        Row(text, "processor time",
            $"{process.TotalProcessorTime.TotalSeconds:0.0} s on {Environment.ProcessorCount} processors");
        Row(text, "resident memory", ByteSize.Format(process.WorkingSet64));
        Row(text, "managed heap", ByteSize.Format(GC.GetTotalMemory(forceFullCollection: false)));
        Row(text, "allocated so far", ByteSize.Format(GC.GetTotalAllocatedBytes()));
        Row(text, "collections",
            $"{GC.CollectionCount(0)} of generation 0, {GC.CollectionCount(1)} of 1, {GC.CollectionCount(2)} of 2");
        Row(text, "paused by them",
            $"{GC.GetTotalPauseDuration().TotalMilliseconds:0} ms, "
            + $"{GC.GetGCMemoryInfo().PauseTimePercentage:0.00} % of the time");
        Row(text, "thread pool",
            $"{ThreadPool.ThreadCount} threads, {ThreadPool.PendingWorkItemCount} items wait, "
            + $"{ThreadPool.CompletedWorkItemCount} are done");
        Row(text, "contended locks", Monitor.LockContentionCount.ToString(CultureInfo.InvariantCulture));
        return text.Append(CultureInfo.InvariantCulture, $"""

            Pages
              {Root}/profile?seconds=5   processor time of each thread while you wait; the loops of the member have their own
              {Root}/heap                the managed heap by generation; ?gc=1 collects first
              {Root}/threads             all threads with the processor time that they have used
              {Root}/cmdline             the command line, separated by NUL

            Deeper
              a dump of the process:       gcore -o /tmp/etcd {Environment.ProcessId}        (of gdb; the member stands still meanwhile)
              stacks of all threads:       gdb -p {Environment.ProcessId} -batch -ex "thread apply all bt"
              where processor time goes:   perf record -g -p {Environment.ProcessId} -- sleep 10 && perf report

            """).ToString();
    }

    private static string Heap(bool collects)
    {
        if (collects)
        {
            GC.Collect();
        }

        GCMemoryInfo info = GC.GetGCMemoryInfo(GCKind.Any);
        var text = new StringBuilder("As the last collection left it\n\n");
        Row(text, "heap", ByteSize.Format(info.HeapSizeBytes));
        Row(text, "committed", ByteSize.Format(info.TotalCommittedBytes));
        Row(text, "fragmented", ByteSize.Format(info.FragmentedBytes));
        Row(text, "pinned objects", info.PinnedObjectsCount.ToString(CultureInfo.InvariantCulture));
        Row(text, "memory load",
            $"{ByteSize.Format(info.MemoryLoadBytes)} of {ByteSize.Format(info.TotalAvailableMemoryBytes)}");
        string[] names = ["generation 0", "generation 1", "generation 2", "large objects", "pinned heap"];
        for (int index = 0; index < info.GenerationInfo.Length && index < names.Length; index++)
        {
            GCGenerationInfo generation = info.GenerationInfo[index];
            string free = ByteSize.Format(generation.FragmentationAfterBytes);
            Row(text, names[index], $"{ByteSize.Format(generation.SizeAfterBytes)}, {free} of it free");
        }

        return text.ToString();
    }

    private static async Task<string> ProfileAsync(HttpContext context)
    {
        string? parameter = context.Request.Query["seconds"];
        int seconds = int.TryParse(parameter, NumberStyles.None, CultureInfo.InvariantCulture, out int wanted)
            ? Math.Clamp(wanted, 1, MaxSeconds)
            : DefaultSeconds;
        IReadOnlyDictionary<int, (string Name, double Seconds)> before = ThreadTimes.Read();
        long allocated = GC.GetTotalAllocatedBytes();
        await Task.Delay(TimeSpan.FromSeconds(seconds), context.RequestAborted).ConfigureAwait(false);
        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture,
            $"In {seconds} s; {ByteSize.Format((GC.GetTotalAllocatedBytes() - allocated) / seconds)} allocated per second\n\n");
        IEnumerable<(string, double)> used = ThreadTimes.Read()
            .Select(thread => (thread.Value.Name, thread.Value.Seconds - before.GetValueOrDefault(thread.Key).Seconds));
        Table(text, used, seconds);
        return text.ToString();
    }

    private static string Threads()
    {
        var text = new StringBuilder();
        IReadOnlyDictionary<int, (string Name, double Seconds)> threads = ThreadTimes.Read();
        text.Append(CultureInfo.InvariantCulture, $"{threads.Count} threads\n\n");
        Table(text, threads.Values, seconds: 0);
        return text.ToString();
    }

    private static void Table(StringBuilder text, IEnumerable<(string Name, double Seconds)> threads, int seconds)
    {
        foreach ((string name, double used) in threads.OrderByDescending(thread => thread.Seconds))
        {
            string share = seconds > 0 ? string.Create(CultureInfo.InvariantCulture, $"{100 * used / seconds,6:0.0} %") : "";
            text.Append(CultureInfo.InvariantCulture, $"{used,10:0.00} s{share}  {name}\n");
        }
    }

    private static void Row(StringBuilder text, string name, string value) =>
        text.Append("  ").Append(name.PadRight(18)).Append(value).Append('\n');
}
