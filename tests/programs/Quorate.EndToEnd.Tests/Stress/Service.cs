using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>A program that is restarted when it fails, as under systemd. The output of its processes goes into a file.</summary>
/// <param name="start">Starts a process with the given heap limit in MiB.</param>
internal sealed class Service(string name, Host host, string folder, Func<int, RunningProgram> start) : IAsyncDisposable
{
    /// <summary>The heap of a 512 MiB container.</summary>
    public const int UsualHeap = 384;

    private readonly SemaphoreSlim _turn = new(1);
    private bool _isWanted;

    public string Name => name;

    public Host Host => host;

    /// <summary>The latest process.</summary>
    public RunningProgram Program { get; private set; } = null!;

    /// <summary>The heap limit of the latest process, in MiB.</summary>
    public int Heap { get; private set; } = UsualHeap;

    /// <summary>Whether the current fault is a valid reason for the program to fail.</summary>
    public bool MayFail { get; set; }

    /// <summary>Describes each exit that the test has not caused.</summary>
    public Action<string>? OnExit { get; init; }

    /// <summary>Set once the program has exited without a valid reason.</summary>
    public BrokenJobException? Failure { get; private set; }

    public void Start(int heap = UsualHeap)
    {
        (Program, Heap) = (start(heap), heap);
        Volatile.Write(ref _isWanted, true);
    }

    /// <summary>Kills the program. It stays down until <see cref="Start"/>.</summary>
    public Task KillAsync() => InTurnAsync(() => EndAsync());

    /// <summary>The same with SIGTERM.</summary>
    public Task StopAsync() => InTurnAsync(() => EndAsync(isOrderly: true));

    public async Task RestartAsync(int heap = UsualHeap)
    {
        await KillAsync();
        Start(heap);
    }

    public Task RestartIfExitedAsync() => InTurnAsync(async () =>
    {
        if (Program.HasExited && Failure is null)
        {
            await EndAsync();
            Start();
        }
    });

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _turn.Dispose();
    }

    private async Task InTurnAsync(Func<Task> action)
    {
        await _turn.WaitAsync();
        try
        {
            if (Volatile.Read(ref _isWanted))
            {
                await action();
            }
        }
        finally
        {
            _turn.Release();
        }
    }

    private async Task EndAsync(bool isOrderly = false)
    {
        _isWanted = false;
        bool hasExited = Program.HasExited;
        await (isOrderly && !hasExited ? Program.StopAsync() : Program.KillAsync());
        string output = Program.Output;
        await File.AppendAllTextAsync($"{folder}/{name}.out", $"{output}--- exit code {Program.ExitCode}\n");
        if (hasExited || output.Contains("the member cannot continue", StringComparison.Ordinal))
        {
            string[] errors = [.. output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(IsError)];
            string exit = $"exited with {Program.ExitCode}: {string.Join('\n', errors.TakeLast(12))}";
            OnExit?.Invoke($"{name} {exit}");
            if (!MayFail || Program.ExitCode == 0 || errors.Length == 0)
            {
                Failure ??= new BrokenJobException(MayFail ? "failing visibly" : "staying up", name, exit);
            }
        }

        static bool IsError(string line) => !line.StartsWith("{\"level\":\"info\"", StringComparison.Ordinal)
            && !line.StartsWith("{\"level\":\"warn\"", StringComparison.Ordinal);
    }
}
