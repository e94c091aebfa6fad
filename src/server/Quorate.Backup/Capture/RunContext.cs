using Quorate.Backup.Stores;

namespace Quorate.Backup.Capture;

/// <summary>The objects that the parts of a running backup share. They outlast each connection to a member.</summary>
internal sealed record RunContext(IBackupStore Store, BackupRunOptions Options, RunReport Report, BackupClock Clock)
{
    public Retention Retention { get; } = new(Store, Options.Keep, Clock, Report);

    public SegmentQueue Queue => field ??= new(Store, Options, Report, Retention);

    public JobSchedule Bases { get; } = new("snapshot", "take a base snapshot");

    public JobSchedule Accounts { get; } = new("snapshot", "copy users and roles");

    public JobSchedule Hashes { get; } = new("hash", "read the cluster's hash");
}
