namespace Quorate.Etcdutl.Backup;

/// <summary>A file of a backup is not what was written.</summary>
internal sealed class DamagedBackupException(string path, string fault) : IOException($"{path} is damaged: {fault}")
{
    public string Path => path;

    public string Fault => fault;
}
