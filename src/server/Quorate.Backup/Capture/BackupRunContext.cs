using Quorate.Backup.Stores;

namespace Quorate.Backup.Capture;

/// <summary>The objects that the parts of a running backup share. They outlast each connection to a member.</summary>
internal sealed record BackupRunContext(IBackupStore Store, BackupRunOptions Options, BackupReporter Report, BackupClock Clock)
{
    public required BackupSources Sources { get; init; }

    public Retention Retention { get; } = new(Store, Options.Keep, Clock, Report);

    public SegmentQueue Queue => field ??= new(Store, Options, Report, Retention);

    public SilenceTimeout Silence { get; } = new();

    public JobBackoff Bases { get; } = new("snapshot", "take a base snapshot");

    public JobBackoff Accounts { get; } = new("snapshot", "copy users and roles");

    public JobBackoff Hashes { get; } = new("hash", "read the cluster's hash");
}
