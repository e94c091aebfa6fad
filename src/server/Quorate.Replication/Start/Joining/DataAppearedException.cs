namespace Quorate.Replication.Start.Joining;

/// <summary>Files have appeared in the directory of a member that was waiting without data. Its start must be repeated.</summary>
internal sealed class DataAppearedException() : Exception("data has appeared in the directory of this member");
