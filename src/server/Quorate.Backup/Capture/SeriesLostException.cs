namespace Quorate.Backup.Capture;

/// <summary>What a backup has cannot be continued: another one begins.</summary>
internal sealed class SeriesLostException(string reason) : Exception(reason);
