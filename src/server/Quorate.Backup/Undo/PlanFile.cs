using Google.Protobuf;
using Quorate.Admin.Undo;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Undo;

/// <summary>
/// The steps that were shown, in a temporary file. So exactly these are written, however many there are, and a compaction after
/// the plan does no harm. Of the present state of a key, only the revision is kept.
/// </summary>
internal sealed class PlanFile : IDisposable
{
    private readonly FileStream _file = Create();
    private readonly List<(long Created, long Offset)> _puts = [];
    private readonly List<(long Created, long Offset)> _deletions = [];

    public long Count => _puts.Count + _deletions.Count;

    public bool HasKubernetesObjects { get; private set; }

    public void Add(UndoStep step)
    {
        HasKubernetesObjects |= KubernetesObjects.Contain(step);
        (step.Then is null ? _deletions : _puts).Add(((step.Then ?? step.Now)!.CreateRevision, _file.Position));
        _file.Write([(byte)step.Action, (byte)(step.HasLeaseEnded ? 1 : 0)]);
        new KeyValue { Key = step.Now?.Key ?? ByteString.Empty, ModRevision = step.Now?.ModRevision ?? 0 }
            .WriteDelimitedTo(_file);
        (step.Then ?? new KeyValue()).WriteDelimitedTo(_file);
    }

    /// <summary>
    /// Returns the steps in the order in which their keys were created, so that owners precede what they own. Deletions come
    /// first, to stay within limits of keys. Under Kubernetes they come last: its garbage collector would delete an object that
    /// still refers to a deleted owner.
    /// </summary>
    public IEnumerable<UndoStep> Read()
    {
        _puts.Sort();
        _deletions.Sort();
        foreach ((_, long offset) in HasKubernetesObjects ? _puts.Concat(_deletions) : _deletions.Concat(_puts))
        {
            _file.Position = offset;
            var action = (UndoAction)_file.ReadByte();
            bool hasLeaseEnded = _file.ReadByte() == 1;
            yield return new UndoStep(action, ReadPair(), ReadPair(), hasLeaseEnded);
        }
    }

    public void Dispose() => _file.Dispose();

    private KeyValue? ReadPair() => KeyValue.Parser.ParseDelimitedFrom(_file) is { Key.IsEmpty: false } pair ? pair : null;

    /// <summary>Values may be secrets: no other user can read the file, and it is gone even if the process is killed.</summary>
    private static FileStream Create()
    {
        string path = Path.Combine(Path.GetTempPath(), $"etcdutl-undo-{Guid.NewGuid():N}");
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.ReadWrite };
        if (OperatingSystem.IsWindows())
        {
            options.Options = FileOptions.DeleteOnClose;
            return new FileStream(path, options);
        }

        options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        var file = new FileStream(path, options);
        File.Delete(path);
        return file;
    }
}
