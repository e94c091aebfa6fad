using Quorate.Auth.Errors;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Raft.Verification;
using Quorate.Replication.Context;
using Quorate.Replication.Peers;
using Quorate.Replication.Starting;
using Quorate.Storage;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Running;

/// <summary>
/// Opens a member's data directory, and creates its parts. Between these two steps, the caller can inspect the data, and
/// refuse the start before anything is sent.
/// </summary>
internal sealed class MemberFactory(MemberOptions given, IPeerTransport transport) : IDisposable
{
    private readonly MemberLogger _log = new(given.Log);
    private BootstrapResult? _opened;

    /// <summary>
    /// The options of the member. The caller may change those that depend on the stored data after <see cref="OpenAsync"/> and
    /// before <see cref="CreateAsync"/>.
    /// </summary>
    public MemberOptions Options { get; set; } = given with
    {
        Files = new DiskFullRetryFileSystem(given.Files,
            new DiskSpaceReserve(given.Files, given.SnapshotDirectory, given.LogDirectory) { KeepsOldLog = given.MaxWals == 0 }),
        Heap = new HeapPlan(given.HeapLimit, given.MemoryBytes),
        Supervisor = given.Supervisor == Supervisor.Default ? new(given.Log, given.Time) : given.Supervisor,
    };

    public Task<BootstrapResult> OpenAsync(CancellationToken cancellation) => UseAsync(opened => opened, cancellation);

    public async Task<(MemberParts Parts, BootstrapResult Start)> CreateAsync(CancellationToken cancellation)
    {
        (MemberParts parts, BootstrapResult start) = await UseAsync(Create, cancellation).ConfigureAwait(false);
        _opened = null;
        return (parts, start);
    }

    /// <summary>Closes the log and the database, unless <see cref="CreateAsync"/> has handed them to a member.</summary>
    public void Dispose()
    {
        _opened?.Wal.Dispose();
        _opened?.Backend.Dispose();
        _opened = null;
    }

    private (MemberParts, BootstrapResult) Create(BootstrapResult start)
    {
        var local = new MemberContext(start.Id, Options, start.Cluster, start.Lineage, _log)
        {
            Transport = transport,
            IsRestart = start.IsRestart,
        };
        var parts = new MemberParts(local, start);
        LowDiskWalTrimmer.Shorten(Options.Files, Options.LogDirectory, start.Wal, start.Snapshots,
            () => parts.Workers.Applier.Describe().ToSnapshot(), start.HardState);
        return (parts, start);
    }

    private async Task<T> UseAsync<T>(Func<BootstrapResult, T> step, CancellationToken cancellation)
    {
        try
        {
            _opened ??= await new Bootstrap(Options, transport, _log).RunAsync(cancellation).ConfigureAwait(false);
            Options = _opened.IsRepaired ? Options.WithoutForcing() : Options;
            return step(_opened);
        }
        catch (Exception error) when (_opened is not null && error is AuthException or RaftFatalException or FormatException)
        {
            throw new BootstrapException(error.Message, error);
        }
        catch (StorageException error)
        {
            // A start with a stored key index does not check all pages of the database, so it meets damage only here. Delete that
            // index and start again: the second attempt checks every page, and replaces a damaged database. If there was no index
            // to delete, a second attempt would do nothing different, so the error is passed on.
            Dispose();
            if (!Backend.DeleteStoredIndex(Options.Files, Options.StoredIndexPath))
            {
                throw;
            }

            _log.Warn("the database is damaged; starting again with a check of all of it", ("error", error.Message));
            return await UseAsync(step, cancellation).ConfigureAwait(false);
        }
    }
}
