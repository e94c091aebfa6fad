namespace Quorate.Backup.Capture;

/// <summary>The current series cannot be continued without a gap, so the backup must begin a new one.</summary>
internal sealed class SeriesLostException(string reason) : Exception(reason);
