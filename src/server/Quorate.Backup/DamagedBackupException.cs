namespace Quorate.Backup;

/// <summary>A file of a backup does not have the content with which it was written, or is missing.</summary>
internal sealed class DamagedBackupException(string path, string reason) : IOException($"{path} is damaged: {reason}")
{
    public string Path => path;

    public string Reason => reason;
}
