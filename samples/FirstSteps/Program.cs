using System.Runtime.InteropServices;
using Quorate.Client;
using Quorate.Server.Hosting;

// Starts a server of one member in this process, does something with it, and keeps it until Ctrl+C.
using var end = new CancellationTokenSource();
int exitCode = 0;
using PosixSignalRegistration interrupt = EndOn(PosixSignal.SIGINT, code: 0), terminate = EndOn(PosixSignal.SIGTERM, code: 143),
    hangUp = EndOn(PosixSignal.SIGHUP, code: 129);
string directory = Directory.CreateTempSubdirectory("quorate-first-steps-").FullName;
try
{
    await RunAsync(end.Token);
}
catch (IOException error)
{
    // For example when port 2379 or 2380 is taken.
    Console.Error.WriteLine($"The server cannot start: {error.Message}");
    exitCode = 1;
}
catch (OperationCanceledException) when (end.IsCancellationRequested)
{
    // A signal ended the program.
}
finally
{
    Directory.Delete(directory, recursive: true);
}

return exitCode;

async Task RunAsync(CancellationToken cancellation)
{
    var options = new EtcdServerOptions { Name = "first", DataDirectory = Path.Combine(directory, "data") };
    await using EtcdServer server = await EtcdServer.StartAsync(options, cancellation);

    // The first call waits for the JIT compiler, which can take seconds on a busy machine.
    TimeSpan timeout = TimeSpan.FromSeconds(60);
    await using var client = new EtcdClient(
        new EtcdClientOptions { Endpoints = ["http://127.0.0.1:2379"], ConnectTimeout = timeout, CallTimeout = timeout });

    Console.WriteLine("A server answers on 127.0.0.1:2379.");
    Console.WriteLine($"put greeting hello      -> revision {await client.PutAsync("greeting", "hello", cancellation)}");
    Console.WriteLine($"get greeting            -> {(await client.GetAsync("greeting", cancellation))?.ValueText}");
    foreach (MemberInfo member in await client.ListMembersAsync(cancellation))
    {
        string peers = string.Join(',', member.PeerUrls), clients = string.Join(',', member.ClientUrls);
        Console.WriteLine($"member list             -> {member.Id:x} {member.Name} {peers} {clients}");
    }

    if (!args.Contains("--once"))
    {
        Console.WriteLine("Press Ctrl+C to end it.");
        await Task.Delay(Timeout.Infinite, cancellation);
    }
}

PosixSignalRegistration EndOn(PosixSignal signal, int code) => PosixSignalRegistration.Create(signal, context =>
{
    context.Cancel = true;
    exitCode = code;
    end.Cancel();
});
