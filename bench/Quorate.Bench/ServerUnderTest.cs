using System.Diagnostics;
using System.Globalization;
using System.Net.Sockets;
using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>A cluster of one program on loopback addresses, and what its processes cost (from /proc).</summary>
public sealed class ServerUnderTest : IDisposable
{
    private static int s_count;

    private readonly string _program = "";
    private readonly List<Process> _processes = [];
    private readonly bool _isOurs;
    private readonly string _directory = "";

    public ServerUnderTest(string program, int members)
    {
        _program = program;
        _isOurs = true;
        _directory = Directory.CreateTempSubdirectory("quorate-bench-").FullName;
        string prefix = $"127.{10 + (Environment.ProcessId % 90)}.{Interlocked.Increment(ref s_count)}";
        Addresses = [.. Enumerable.Range(1, members).Select(number => $"{prefix}.{number}")];
        Start();
    }

    /// <summary>One that runs already, and continues afterwards.</summary>
    public ServerUnderTest(int processId, string address)
    {
        Addresses = [address];
        _processes.Add(Process.GetProcessById(processId));
    }

    public IReadOnlyList<string> Addresses { get; }

    /// <summary>From the start of the program to the first answer.</summary>
    public TimeSpan StartTime { get; private set; }

    /// <summary>Starts all members and returns when each answers.</summary>
    public void Start()
    {
        var watch = Stopwatch.StartNew();
        string cluster = string.Join(',', Addresses.Select((address, index) => $"m{index}=http://{address}:2380"));
        for (int index = 0; index < Addresses.Count; index++)
        {
            string address = Addresses[index];
            var start = new ProcessStartInfo(_program,
            [
                "--name", $"m{index}", "--data-dir", Path.Combine(_directory, $"m{index}"),
                "--listen-client-urls", $"http://{address}:2379", "--advertise-client-urls", $"http://{address}:2379",
                "--listen-peer-urls", $"http://{address}:2380", "--initial-advertise-peer-urls", $"http://{address}:2380",
                "--initial-cluster", cluster, "--initial-cluster-state", "new", "--log-level", "error", "--quota-backend-bytes",
                    "8589934592",
            ])
            { RedirectStandardError = true, RedirectStandardOutput = true };
            Process process = Process.Start(start)!;
            process.ErrorDataReceived += (_, _) => { };
            process.OutputDataReceived += (_, _) => { };
            process.BeginErrorReadLine();
            process.BeginOutputReadLine();
            _processes.Add(process);
        }

        foreach (string address in Addresses)
        {
            while (!Answers(address))
            {
                Thread.Sleep(1);
            }
        }

        StartTime = watch.Elapsed;
        LetFirstLead();
    }

    /// <summary>Ends all members as an operator would.</summary>
    public void Stop()
    {
        foreach (Process process in _processes)
        {
            using (Process kill = Process.Start("kill", ["-TERM", process.Id.ToString(CultureInfo.InvariantCulture)]))
            {
                kill.WaitForExit();
            }

            process.WaitForExit();
            process.Dispose();
        }

        _processes.Clear();
    }

    /// <summary>Removes the history up to the present revision.</summary>
    public void Compact()
    {
        RangeResponse now = RangeResponse.Parser.ParseFrom(Ask(Addresses[0], Requests.Range, Requests.RangeOf(0, isSerializable: false)));
        Ask(Addresses[0], Requests.Compact, new CompactionRequest { Revision = now.Header.Revision });
    }

    /// <summary>User and system time of all members so far.</summary>
    public TimeSpan CpuTime()
    {
        foreach (Process process in _processes)
        {
            process.Refresh();
        }

        return TimeSpan.FromTicks(_processes.Sum(process => process.TotalProcessorTime.Ticks));
    }

    /// <summary>Resident memory of the first member, in MiB.</summary>
    public double ResidentMiB() =>
        File.ReadLines($"/proc/{_processes[0].Id}/status").Where(line => line.StartsWith("VmRSS:", StringComparison.Ordinal))
            .Select(line => double.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1],
            CultureInfo.InvariantCulture) / 1024)
            .First();

    public void Dispose()
    {
        foreach (Process process in _processes)
        {
            if (_isOurs)
            {
                process.Kill();
                process.WaitForExit();
            }

            process.Dispose();
        }

        if (_isOurs)
        {
            Directory.Delete(_directory, recursive: true);
        }
    }

    private static bool Answers(string address)
    {
        try
        {
            return Ask(address, Requests.Range, Requests.RangeOf(0, isSerializable: false)) is not null;
        }
        catch (Exception error) when (error is SocketException or IOException)
        {
            return false;
        }
    }

    /// <summary>Rows with one connection go to the first member: another leader each time would make other figures.</summary>
    private void LetFirstLead()
    {
        StatusResponse first = StatusResponse.Parser.ParseFrom(Ask(Addresses[0], Requests.Status, new StatusRequest()));
        if (first.Leader != first.Header.MemberId)
        {
            // All but the leader refuse.
            foreach (string address in Addresses.Skip(1))
            {
                Ask(address, Requests.MoveLeader, new MoveLeaderRequest { TargetID = first.Header.MemberId });
            }
        }
    }

    /// <summary>The answer of one call; null if it is an error.</summary>
    private static byte[]? Ask(string address, string method, IMessage request)
    {
        const int Prefix = 5;
        using var connection = new LeanConnection(address, 2379, method);
        connection.Call(request.ToByteArray());
        connection.Flush();
        bool hasEnded = false;
        byte[]? answer = null;
        while (!hasEnded)
        {
            connection.Receive((_, data) => answer = data[Prefix..].ToArray(), _ => hasEnded = true);
        }

        return answer;
    }
}
