using Quorate.Protocol;

namespace Quorate.Replication.Applying;

/// <summary>A compaction that has taken effect. <c>Physical</c> completes when its rows are deleted from the database.</summary>
internal sealed record CompactionApplied(CompactionResponse Response, Task Physical);
