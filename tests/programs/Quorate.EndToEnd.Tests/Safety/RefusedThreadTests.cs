using System.Net.Sockets;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Stress;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>The system refuses a worker of the thread pool, although it has just allowed a trial thread.</summary>
[Interop]
public sealed class RefusedThreadTests
{
    private const string Worker = ".NET TP Worker";

    [Fact]
    public async Task A_member_whose_new_worker_is_refused_starts_another_and_keeps_serving()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember member = cluster.Members[0];
        RunningProgram program = member.Program!;
        Socket[] clients = await Task.WhenAll(Enumerable.Range(0, 64).Select(_ => ConnectAsync(member.Host)));

        // This thread starts trial threads and workers in turn.
        await using RunningProgram refusal =
            await FailingProgram.InjectAsync(ThreadsOf(program, "pool-limit").Single(), "clone,clone3:error=EAGAIN:when=2");

        // Each worker blocks when it reads from a client, so the pool must grow.
        int[] workers = ThreadsOf(program, Worker);
        RunningProgram[] blockers = await Task.WhenAll(
            workers.Select(worker => FailingProgram.InjectAsync(worker, "recvfrom,recvmsg:delay_enter=600s")));
        try
        {
            Array.ForEach(clients, client => client.Send([0]));
            await refusal.PrintedAsync("(INJECTED)");
            await Eventually.HoldsAsync(() => ThreadsOf(program, Worker).Length > workers.Length, () => program.Ending);
        }
        finally
        {
            await Task.WhenAll(blockers.Select(blocker => blocker.DisposeAsync().AsTask()));
            Array.ForEach(clients, client => client.Dispose());
        }

        await Ctl.To(member).RunAsync("put", "key", "value");
    }

    private static async Task<Socket> ConnectAsync(Host host)
    {
        var url = new Uri(host.ClientUrl);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(url.Host, url.Port);
        await socket.SendAsync(HeapFaults.Greeting);
        await socket.ReceiveAsync(new byte[1]);
        return socket;
    }

    /// <summary>Returns the IDs of the threads with a name; none if the program has exited.</summary>
    private static int[] ThreadsOf(RunningProgram program, string name)
    {
        while (Directory.Exists($"/proc/{program.Id}"))
        {
            try
            {
                return [.. Directory.GetDirectories($"/proc/{program.Id}/task")
                    .Where(thread => File.ReadAllText($"{thread}/comm").TrimEnd() == name)
                    .Select(thread => int.Parse(Path.GetFileName(thread)))];
            }
            catch (IOException)
            {
                // A thread has ended meanwhile.
            }
        }

        return [];
    }
}
