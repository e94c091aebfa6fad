namespace Quorate.Storage.Bolt;

/// <summary>Within <see cref="CachedReads"/>, a page would have to be read from the disk. Nothing is wrong with it.</summary>
internal sealed class PageNotCachedException() : Exception("the page is not in the page cache");
