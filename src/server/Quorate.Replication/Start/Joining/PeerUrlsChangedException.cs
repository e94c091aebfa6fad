namespace Quorate.Replication.Start.Joining;

/// <summary>A member that was waiting without data has chosen other peer URLs. Its start must be repeated.</summary>
internal sealed class PeerUrlsChangedException() : Exception("this member has chosen other peer URLs");
