using System.Diagnostics;
using Google.Protobuf;
using Quorate.Bench.Kubernetes;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>
/// Fills a member with objects of 15 KB, half live and half history, and does to it what operators do, under the load of a
/// Kubernetes cluster. It prints a line for each step, and throws if one fails.
/// </summary>
public sealed class LargeRun(ServerUnderTest server, double gigabytes, int nodes, IReadOnlyList<string> tasks)
{
    /// <summary>What can be done after the starts, in the usual order.</summary>
    public static readonly IReadOnlyList<string> Tasks = ["list", "hash", "save", "member", "compact", "defragment"];

    /// <summary>In bytes: a value, and the pages that it needs.</summary>
    private const int ObjectSize = 15_000;
    private const int StoredSize = 16_384;
    private const int PageOfList = 500;
    private const string Quiet = "quiet";

    /// <summary>A prime. Stepping through the objects by it updates them in another order than they were created.</summary>
    private const long Stride = 1_000_000_007;

    private readonly int _objects = (int)(gigabytes * 1e9 / StoredSize / 2);
    private KubernetesLoad? _load;
    private double? _quiet;

    public void Run()
    {
        Console.WriteLine($"{_objects} objects, each written twice; the load of {nodes} nodes");
        Console.WriteLine("| step | seconds | p99 of writes, ms | ratio to quiet | p99 of a bare sync, ms | errors "
            + "| database, GB | own MiB |");
        Console.WriteLine("|---|---|---|---|---|---|---|---|");
        Step("fill", Fill);
        var load = new KubernetesLoad(server, nodes);
        StartCold("start after SIGKILL, cold cache", server.Kill);
        StartCold("start after SIGTERM, cold cache", server.Stop);
        _load = load;
        Step("check of all pages, in the background", WaitForCheck);
        Step(Quiet, () => Thread.Sleep(TimeSpan.FromSeconds(Math.Clamp(2 * gigabytes, 10, 60))));
        foreach (string task in tasks)
        {
            RunTask(task);
        }
    }

    private void RunTask(string task)
    {
        switch (task)
        {
            case "list":
                Step("list everything", List);
                break;
            case "hash":
                Step("hash of the history", () => server.Ask(Requests.HashKv, new HashKVRequest()));
                break;
            case "save":
                Step("snapshot save", Save);
                break;
            case "member" when new DriveInfo(server.DirectoryOf(0)).AvailableFreeSpace > 1.1 * server.Status().DbSize:
                AddMember();
                break;
            case "member":
                Console.WriteLine("| new member: left out, the disk has no room for it |");
                break;
            case "compact":
                Step("compact", () => server.Compact(waits: true));
                break;
            case "defragment":
                Step("defragment", () => server.Ask(Requests.Defragment, new DefragmentRequest()));
                break;
        }
    }

    private static void Require(bool holds, string otherwise)
    {
        if (!holds)
        {
            throw new IOException(otherwise);
        }
    }

    private void Step(string name, Action work)
    {
        var watch = Stopwatch.StartNew();
        string writes = "| | |";
        if (_load is null)
        {
            work();
        }
        else
        {
            using var disk = new DiskProbe(server.DirectoryOf(0) + ".probe");
            Dictionary<string, double> figures = _load.During(work).ToDictionary(figure => figure.Name, figure => figure.Value);
            double p99 = figures.GetValueOrDefault("Write p99 ms");
            _quiet = name == Quiet ? p99 : _quiet;
            writes = $"{p99:F1} | {p99 / _quiet:F2} | {disk.End():F1} | {figures["errors"]}";
        }

        Console.WriteLine(
            $"| {name} | {watch.Elapsed.TotalSeconds:F1} | {writes} | "
            + $"{server.Status().DbSize / 1e9:F1} | {server.OwnMiB():F0} |");
    }

    private void Fill()
    {
        var content = new byte[ObjectSize];
        new Random(1).NextBytes(content);
        ByteString value = ByteString.CopyFrom(content);
        foreach (long stride in (long[])[1, Stride])
        {
            var puts = new UnaryLoad(server, Requests.Put, _objects, number =>
                new PutRequest { Key = Requests.Key("large", (int)(number * stride % _objects)), Value = value }.ToByteArray())
            {
                SendsEachOnce = true,
            };
            Require(puts.Run(TimeSpan.Zero).Errors == 0, "some puts have failed");
        }
    }

    private void WaitForCheck()
    {
        // A member that had no stored index has checked its pages before it served, and logs no such line.
        bool IsChecked() => File.ReadAllText(server.DirectoryOf(0) + ".log").Contains("checked all pages");
        for (int second = 0; second < 20 * gigabytes && !IsChecked(); second++)
        {
            Thread.Sleep(TimeSpan.FromSeconds(1));
        }
    }

    private void List()
    {
        using var connection = new LeanConnection(server.Addresses[0], 2379, Requests.Range);
        RangeRequest page = Requests.List(PageOfList, "large");
        page.Revision = server.Status().Header.Revision;
        long bytes = 0;
        for (int first = 0; first < _objects; first += PageOfList)
        {
            page.Key = Requests.Key("large", first);
            bytes += connection.Ask(page);
        }

        Require(bytes > (long)_objects * ObjectSize, "the list is incomplete");
    }

    private void Save()
    {
        using var connection = new LeanConnection(server.Addresses[0], 2379, Requests.Snapshot);
        long used = server.Status().DbSizeInUse;
        Require(connection.Ask(new SnapshotRequest()) > used, "the snapshot is incomplete");
    }

    /// <summary>
    /// Adds a learner, waits until it serves all objects, and removes it again. Its files stay to the end: deleting them would
    /// hold up the disk during the next task.
    /// </summary>
    private void AddMember()
    {
        string[] cluster = [server.Addresses[0], server.Addresses[0] + "0"];
        var request = new MemberAddRequest { PeerURLs = { Tls.Url(cluster[1], 2380) }, IsLearner = true };
        ulong id = MemberAddResponse.Parser.ParseFrom(server.Ask(Requests.MemberAdd, request)).Member.ID;
        using Process member = server.StartMember(cluster, 1, "existing");
        try
        {
            Step("new member, until it serves", () =>
            {
                server.WaitForAnswer(cluster[1], member, isSerializable: true);
                byte[]? first = ServerUnderTest.Ask(cluster[1], Requests.Range, Requests.List(1, "large"));
                Require(RangeResponse.Parser.ParseFrom(first).Count == _objects, "the new member lacks objects");
            });
        }
        finally
        {
            member.Kill();
            member.WaitForExit();
        }

        server.Ask(Requests.MemberRemove, new MemberRemoveRequest { ID = id });
    }

    private void StartCold(string name, Action stop)
    {
        stop();
        foreach (string file in Directory.GetFiles(server.DirectoryOf(0), "*", SearchOption.AllDirectories))
        {
            using var evict = Process.Start("dd",
                [$"of={file}", "oflag=nocache", "conv=notrunc,fsync", "count=0", "status=none"]);
            evict.WaitForExit();
        }

        Step(name, server.Start);
    }
}
