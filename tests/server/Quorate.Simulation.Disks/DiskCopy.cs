namespace Quorate.Simulation.Disks;

/// <summary>
/// Used while a simulated disk is cloned: returns the copy of each file or directory, and creates that copy on first use.
/// <see cref="None"/> copies nothing and returns the originals.
/// </summary>
internal sealed class DiskCopy(bool isItself = false)
{
    public static readonly DiskCopy None = new(isItself: true);

    private readonly Dictionary<object, object> _copies = [];

    public SimulatedDirectory Of(SimulatedDirectory directory)
    {
        if (isItself)
        {
            return directory;
        }

        if (_copies.TryGetValue(directory, out object? known))
        {
            return (SimulatedDirectory)known;
        }

        var copy = new SimulatedDirectory();
        _copies[directory] = copy;
        foreach ((string name, SimulatedDirectory inner) in directory.Directories)
        {
            copy.Directories[name] = Of(inner);
        }

        foreach ((string name, SimulatedContent content) in directory.Files)
        {
            copy.Files[name] = Of(content);
        }

        return copy;
    }

    public SimulatedContent Of(SimulatedContent content)
    {
        if (isItself)
        {
            return content;
        }

        if (!_copies.TryGetValue(content, out object? copy))
        {
            _copies[content] = copy = content.Copy();
        }

        return (SimulatedContent)copy;
    }

    /// <summary>Frees the memory of all files that were copied for the cloned disk.</summary>
    public void Free()
    {
        foreach (SimulatedContent content in _copies.Values.OfType<SimulatedContent>())
        {
            content.Free();
        }
    }
}
