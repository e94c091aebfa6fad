using Quorate.Client;

namespace Quorate.Backup.Capture;

/// <summary>What "etcdutl backup run" was asked for.</summary>
/// <param name="Sources">Options of a client for each endpoint.</param>
/// <param name="SaveInterval">How long a change may wait until it is saved.</param>
/// <param name="BaseInterval">The time between two base snapshots.</param>
/// <param name="Keep">How far back every moment can be restored; null for without end.</param>
internal sealed record RunOptions(IReadOnlyList<EtcdClientOptions> Sources, TimeSpan SaveInterval, TimeSpan BaseInterval,
    TimeSpan? Keep);
