using System.Collections.Concurrent;
using System.Text;
using Quorate.Diagnostics.Logging;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Settings;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>A member of <see cref="TlsFlagTableTests"/>: Go etcd in a process, or Quorate in the test's own.</summary>
internal sealed class TlsFlagMember : IAsyncDisposable, ILogOutput
{
    private readonly ConcurrentQueue<string> _lines = [];
    private readonly CancellationTokenSource _ending = new();
    private RunningProgram? _go;
    private Task<EtcdServer>? _ours;

    public string Output => _go?.Output ?? string.Concat(_lines);

    public bool IsReady => Output.Contains("ready to serve client requests", StringComparison.Ordinal);

    public bool HasRejectedCertificate => Output.Split('\n').Any(line =>
        line.Contains("\"rejected ", StringComparison.Ordinal) && line.Contains("certificate", StringComparison.Ordinal));

    private bool HasFailed => _go?.HasExited ?? _ours!.IsFaulted;

    public static TlsFlagMember Start(string[] arguments, bool isGo)
    {
        var member = new TlsFlagMember();
        if (isGo)
        {
            member._go = RunningProgram.Start(GoEtcd.Newest.Etcd, arguments);
        }
        else
        {
            var log = new EtcdLog(LogLevel.Info, (IReadOnlyList<ILogOutput>)[member], isConsole: false, TimeProvider.System);
            var options = EtcdOptions.FromCommandLine(arguments, new Dictionary<string, string>());
            member._ours = new EtcdServerStarter(options, log).RunAsync(member._ending.Token);
        }

        return member;
    }

    /// <summary>Waits until the member serves its peers; false if its start fails.</summary>
    public async Task<bool> ListensAsync()
    {
        await Eventually.HoldsAsync(
            () => Task.FromResult(HasFailed || Output.Contains("serving peer traffic", StringComparison.Ordinal)), () => Output);
        return !HasFailed;
    }

    public async ValueTask DisposeAsync()
    {
        if (_go is not null)
        {
            await _go.KillAsync();
            await _go.DisposeAsync();
        }
        else
        {
            await _ending.CancelAsync();
            await Task.WhenAny(_ours!);
            await (_ours!.IsCompletedSuccessfully ? (await _ours).DisposeAsync() : default);
        }

        _ending.Dispose();
    }

    void ILogOutput.Write(LogLevel level, byte[] line) => _lines.Enqueue(Encoding.UTF8.GetString(line));

    void IDisposable.Dispose()
    {
        // The lines stay readable after the member has closed its log.
    }
}
