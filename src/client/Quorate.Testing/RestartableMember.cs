using Quorate.Server.Hosting;

namespace Quorate.Testing;

/// <summary>One member of a test cluster. It keeps its data and its URL when it is stopped and started again.</summary>
internal sealed class RestartableMember(EtcdServerOptions options)
{
    private readonly Lock _lock = new();
    private volatile Run? _run;
    private Task _stopped = Task.CompletedTask;

    /// <summary>
    /// Completes when the member serves clients, which needs a majority. Null while the member is stopped, and after its start
    /// has failed.
    /// </summary>
    public Task<EtcdServer>? Serving => _run?.Serving is { IsFaulted: false } serving ? serving : null;

    /// <summary>The member if it serves clients; otherwise null.</summary>
    public EtcdServer? Server => Serving is { IsCompletedSuccessfully: true } serving ? serving.Result : null;

    /// <summary>Starts the member if it is stopped, or if its last start has failed.</summary>
    /// <returns>A task with the client URL, which completes when the member has its ports, and the task of its start.</returns>
    public (Task<string> Url, Task Serving) Start()
    {
        lock (_lock)
        {
            if (_run is null or { Serving.IsFaulted: true })
            {
                _run = new Run(options, _stopped);
            }

            return (_run.UrlAsync(), _run.Serving);
        }
    }

    /// <summary>Stops the member, also while it waits for a majority.</summary>
    public Task StopAsync()
    {
        lock (_lock)
        {
            if (_run is { } run)
            {
                (_run, _stopped) = (null, Task.Run(run.StopAsync));
            }

            return _stopped;
        }
    }

    /// <summary>One run of the member, from a start until the following stop.</summary>
    private sealed class Run
    {
        private readonly CancellationTokenSource _stopping = new();
        private readonly TaskCompletionSource<string> _url = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <param name="earlier">Completes when the earlier run has released the files and ports.</param>
        public Run(EtcdServerOptions options, Task earlier) => Serving = Task.Run(async () =>
        {
            await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return await EtcdServer.StartAsync(options, urls =>
            {
                options.ListenClientUrls = [urls[0]];
                _url.SetResult(urls[0]);
                return Task.CompletedTask;
            }, _stopping.Token).ConfigureAwait(false);
        });

        public Task<EtcdServer> Serving { get; }

        public async Task<string> UrlAsync()
        {
            Task first = await Task.WhenAny(_url.Task, Serving).ConfigureAwait(false);
            await first.ConfigureAwait(false);
            return await _url.Task.ConfigureAwait(false);
        }

        public async Task StopAsync()
        {
            await _stopping.CancelAsync().ConfigureAwait(false);
            await ((Task)Serving).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (Serving.IsCompletedSuccessfully)
            {
                await Serving.Result.DisposeAsync().ConfigureAwait(false);
            }
        }
    }
}
